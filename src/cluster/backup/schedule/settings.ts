/** Where the pod has its Secret, and the files in it. */
export const SETTINGS_FOLDER = "/settings";

/** With this argument, the backup's container only tests `backup.ping`. */
export const TEST_PING = "test-ping";
/** With this one, it only sends a test notification to `receivers`. */
export const TEST_RECEIVERS = "test-receivers";
