import type { FenbuError } from '../../platform/base/index.ts'
import type { CloseReason, ConnectionLimit } from '../../platform/host/internal.ts'
import { log } from '../../platform/telemetry/index.ts'
import type { AmqpConnection, Peer } from './core/index.ts'

/** The flag of `fenbu server` for each option that the host names when it closes a connection at a limit. */
export const CONNECTION_FLAGS: Readonly<Record<ConnectionLimit, string>> = {
  handshakeTimeoutMs: '--handshake-timeout',
  partialFrameTimeoutMs: '--partial-frame-timeout',
  unsentTimeoutMs: '--unsent-timeout',
  maxUnsentBytes: '--max-unsent-bytes',
  sendBudget: '--send-budget',
  receiveBudget: '--receive-budget',
}

/** Logs why the broker has closed a channel. Clients check for queues routinely, so that has an event and a rate limit of its own. */
export function logChannelClosed(
  client: AmqpConnection,
  channel: number,
  error: FenbuError,
  isCheck: boolean,
): void {
  log(isCheck ? 'amqp.check.failed' : 'amqp.channel.closed', {
    ...identityOf(client.link.peer, client),
    channel,
    code: error.code,
    reason: error.message,
  })
}

/** Logs why this server has closed a client's connection. A member that only relays it has no `client`. */
export function logConnectionClosed(peer: Peer, error: FenbuError, client?: AmqpConnection): void {
  const reason = reasonOf(error, client)
  log('amqp.connection.closed', { ...identityOf(peer, client), code: error.code, reason })
}

/** True if the host closed the socket at one of its limits, and not at the request of the client or the broker. */
export function isClosedByHost({ code }: FenbuError): boolean {
  return code !== 'HOST_CONNECTION_CLOSED' && code !== 'HOST_CONNECTION_LOST'
}

/** The host knows neither AMQP's heartbeats nor the flags of the server. */
function reasonOf({ code, message, limit }: CloseReason, client: AmqpConnection | undefined): string {
  if (code === 'HOST_IDLE' && client?.isOpen)
    return `the client missed two heartbeats of ${client.heartbeatSeconds} s (its own setting, or --amqp-heartbeat-seconds); its event loop is blocked, or the network is down`
  return limit ? `${message}; the flag of that limit is ${CONNECTION_FLAGS[limit]}` : message
}

function identityOf(peer: Peer, client: AmqpConnection | undefined): Record<string, unknown> {
  if (!client?.isOpen) return { client: peer.address }
  const name = client.clientProperties.get('connection_name')
  return {
    client: peer.address,
    name: typeof name === 'string' ? name : undefined,
    user: client.userName,
    vhost: client.host.name,
  }
}
