import { type ErrorTable, errorFactory, type FenbuError } from '../base/index.ts'

export type HostErrorCode =
  | 'HOST_ADDRESS_INVALID'
  | 'HOST_ADDRESS_IN_USE'
  | 'HOST_LISTEN_FAILED'
  | 'HOST_EXPOSED'
  | 'HOST_CONNECT_FAILED'
  | 'HOST_CONNECT_TIMEOUT'
  | 'HOST_CONNECTION_LOST'
  | 'HOST_CONNECTION_CLOSED'
  | 'HOST_TLS_INVALID'
  | 'HOST_TLS_FAILED'
  | 'HOST_TOO_MANY_CONNECTIONS'
  | 'HOST_FRAME_INVALID'
  | 'HOST_FRAME_TOO_LARGE'
  | 'HOST_FRAME_STALLED'
  | 'HOST_HANDSHAKE_TIMEOUT'
  | 'HOST_IDLE'
  | 'HOST_SLOW_READER'
  | 'HOST_OVER_BUDGET'
  | 'HOST_UNKNOWN_PROTOCOL'
  | 'HOST_NODE_TOO_OLD'
  | 'HOST_INTERNAL'

/** Errors of connections and listeners. */
export const HOST_ERRORS: ErrorTable<HostErrorCode> = {
  HOST_ADDRESS_INVALID: {
    outcome: 'not-executed',
    meaning: 'An address or URL cannot be understood.',
    remedy: 'Write host:port or [ipv6]:port, and a URL with a scheme that the message lists.',
  },
  HOST_ADDRESS_IN_USE: {
    outcome: 'not-executed',
    meaning: 'Another process listens on this port.',
    remedy: 'Stop it, choose another port, or use port 0 for a free one.',
  },
  HOST_LISTEN_FAILED: {
    outcome: 'not-executed',
    meaning: 'The operating system refused to listen on the address.',
    remedy:
      'See `cause`. Typical reasons are an address of another machine, a port below 1024 without the privilege, or a wrong key.',
  },
  HOST_EXPOSED: {
    outcome: 'not-executed',
    meaning: 'A server was asked to listen beyond this machine without authentication.',
    remedy:
      'Listen on 127.0.0.1, require client certificates or authentication, or set insecure explicitly (`--tls-ca`, `--users` and `--insecure` of `fenbu server`).',
  },
  HOST_CONNECT_FAILED: {
    outcome: 'not-executed',
    meaning: 'The connection attempt failed.',
    remedy:
      'Check that the server is running and that host, port and TLS settings are right. See `cause` for details.',
  },
  HOST_CONNECT_TIMEOUT: {
    outcome: 'not-executed',
    meaning: 'The connection attempt timed out.',
    remedy: 'Check that the host answers; raise connectTimeoutMs on slow networks.',
  },
  HOST_CONNECTION_LOST: {
    outcome: 'unknown',
    meaning: 'The connection was lost. Requests in flight may or may not have been executed.',
    remedy: 'Retry idempotent requests. The client reconnects by itself.',
  },
  HOST_CONNECTION_CLOSED: {
    outcome: 'not-executed',
    meaning: 'This side closed the connection.',
    remedy: 'Do not use it after close().',
  },
  HOST_TLS_INVALID: {
    outcome: 'not-executed',
    meaning: 'A key or certificate that was configured cannot be used.',
    remedy:
      'The message names the option and the problem. Pass PEM text; the key must belong to the certificate.',
  },
  HOST_TLS_FAILED: {
    outcome: 'not-executed',
    meaning:
      'A client did not complete the TLS handshake: it speaks plain text, or has no accepted certificate.',
    remedy:
      'Give the client tls options: the authority as ca, and cert and key where the server requires them.',
  },
  HOST_TOO_MANY_CONNECTIONS: {
    outcome: 'not-executed',
    meaning:
      'The listener has reached its connection limit, in total or for this peer, and closed the socket.',
    remedy:
      'Share connections, or raise maxConnections or maxConnectionsPerPeer of the listener (`--max-connections` and `--max-connections-per-address` of `fenbu server`).',
  },
  HOST_FRAME_INVALID: {
    outcome: 'not-executed',
    meaning: 'A length field holds a value that no frame can have.',
    remedy: 'The peer is broken or hostile, or speaks another protocol.',
  },
  HOST_FRAME_TOO_LARGE: {
    outcome: 'not-executed',
    meaning:
      'A frame is longer than the limit; it was refused at its length field, before anything was buffered.',
    remedy: 'Send less at once. If you create both sides yourself, you can raise maxFrameBytes on both.',
  },
  HOST_FRAME_STALLED: {
    outcome: 'not-executed',
    meaning: 'The peer started a frame and did not complete it in time.',
    remedy:
      'The peer hangs or is hostile; on very slow networks, raise partialFrameTimeoutMs (`--partial-frame-timeout` of `fenbu server`).',
  },
  HOST_HANDSHAKE_TIMEOUT: {
    outcome: 'not-executed',
    meaning: 'The peer connected and did not complete the handshake in time.',
    remedy:
      'Check that the peer speaks this protocol; on very slow networks, raise handshakeTimeoutMs (`--handshake-timeout` of `fenbu server`).',
  },
  HOST_IDLE: {
    outcome: 'unknown',
    meaning: 'Nothing was received for longer than the idle limit.',
    remedy:
      'The peer or the network is down. If you create the connection yourself and long idle periods are normal, you can raise idleTimeoutMs. An AMQP client of `fenbu server` may be silent for two heartbeats (`--amqp-heartbeat-seconds`).',
  },
  HOST_SLOW_READER: {
    outcome: 'unknown',
    meaning: 'The peer reads too slowly: too many bytes are unsent, or it has read nothing for too long.',
    remedy:
      'Make the peer read faster or ask for less; raise maxUnsentBytes or unsentTimeoutMs (`--max-unsent-bytes` and `--unsent-timeout` of `fenbu server`).',
  },
  HOST_OVER_BUDGET: {
    outcome: 'unknown',
    meaning:
      'The buffers of all connections together exceeded the memory budget, and this connection had held its buffer longest.',
    remedy:
      'Unless this is an attack, raise receiveBudget or sendBudget (`--receive-budget` and `--send-budget` of `fenbu server`), or lower the limits for each connection.',
  },
  HOST_UNKNOWN_PROTOCOL: {
    outcome: 'not-executed',
    meaning: 'The first bytes of a connection belong to no protocol that this port speaks.',
    remedy: 'Check the port and the scheme of the URL.',
  },
  HOST_NODE_TOO_OLD: {
    outcome: 'not-executed',
    meaning: 'This version of Node is too old for fenbu.',
    remedy: 'Install the version that the message names, or a newer one.',
  },
  HOST_INTERNAL: {
    outcome: 'unknown',
    meaning: 'A bug in fenbu ended this connection.',
    remedy: 'Please report it with the cause.',
  },
}

export const hostError: (
  code: HostErrorCode,
  message: string,
  details?: { cause?: unknown },
) => FenbuError<HostErrorCode> = errorFactory(HOST_ERRORS)

/** The options of a connection whose excess closes it. */
export type ConnectionLimit =
  | 'handshakeTimeoutMs'
  | 'partialFrameTimeoutMs'
  | 'unsentTimeoutMs'
  | 'maxUnsentBytes'
  | 'sendBudget'
  | 'receiveBudget'

/** The reason for which a connection was closed. `limit` is the option that its peer has exceeded, if any. */
export type CloseReason = FenbuError & { readonly limit?: ConnectionLimit | undefined }
