machine:
  kubelet:
    extraMounts:
      - type: bind
        source: /var/lib/longhorn
        destination: /var/lib/longhorn
        options: [bind, rshared, rw]
