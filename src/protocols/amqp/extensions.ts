/**
 * A fenbu extension: a client with this capability gets a heartbeat at least every `FREQUENT_HEARTBEAT_MS`, whatever timeout was
 * negotiated. It can then leave a frozen server early, while the broker still tolerates long pauses of the client. The broker
 * announces it as a server property of the same name.
 */
export const FREQUENT_HEARTBEATS = 'fenbu_frequent_heartbeats'
export const FREQUENT_HEARTBEAT_MS = 1_000
