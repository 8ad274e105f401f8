import type { Attributes } from '@opentelemetry/api'

/** Attribute names from OpenTelemetry's semantic conventions. */
export const ATTRIBUTE = {
  system: 'rpc.system.name',
  method: 'rpc.method',
  methodOriginal: 'rpc.method_original',
  statusCode: 'rpc.response.status_code',
  errorType: 'error.type',
  serverAddress: 'server.address',
  peerAddress: 'network.peer.address',
  peerPort: 'network.peer.port',
  /** fenbu's own attributes. */
  attempt: 'fenbu.attempt',
  attempts: 'fenbu.attempts',
  instance: 'fenbu.instance',
  degraded: 'fenbu.degraded',
  outcome: 'fenbu.outcome',
} as const

export const SYSTEM = 'fenbu'
/** Replaces an unknown method name, to bound cardinality. */
export const UNKNOWN_METHOD = '_OTHER'

export function methodName(service: string, method: string): string {
  return `${service}/${method}`
}

/** `failed` is true if the caller received the error rather than a substitute. */
export function resultAttributes(code: string, failed: boolean): Attributes {
  return failed
    ? { [ATTRIBUTE.statusCode]: code, [ATTRIBUTE.errorType]: code }
    : { [ATTRIBUTE.statusCode]: code }
}

/** Returns the attributes of a `host:port` address. */
export function peerAttributes(address: string): Attributes {
  const colon = address.lastIndexOf(':')
  const host = address.slice(0, colon)
  const port = Number(address.slice(colon + 1))
  return { [ATTRIBUTE.peerAddress]: host.replace(/^\[(.*)\]$/, '$1'), [ATTRIBUTE.peerPort]: port }
}
