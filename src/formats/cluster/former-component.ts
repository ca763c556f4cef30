/** The component of castle's former ACME controller, which cert-manager replaced. */
export const FORMER_COMPONENT = "certificates";
