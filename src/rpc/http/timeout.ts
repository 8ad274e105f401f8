import type { IncomingHttpHeaders } from 'node:http'
import { TIMEOUT_MS_MAX } from '../core/index.ts'
import { requestInvalid } from './request-invalid.ts'

/** Units of `grpc-timeout` in ms (gRPC over HTTP2, "Timeout"). */
const GRPC_UNITS: Readonly<Record<string, number>> = {
  H: 3_600_000,
  M: 60_000,
  S: 1_000,
  m: 1,
  u: 1e-3,
  n: 1e-6,
}

/**
 * Returns the timeout of a request, in ms, from `timeout-ms`, `connect-timeout-ms` or `grpc-timeout` (such as `5S`).
 */
export function timeoutOf(headers: IncomingHttpHeaders, defaultMs: number): number {
  const text = headers['timeout-ms'] ?? headers['connect-timeout-ms']
  if (text !== undefined) return checked(/^\d{1,10}$/.test(String(text)) ? Number(text) : 0, text)
  const grpc = headers['grpc-timeout']
  if (grpc === undefined) return defaultMs
  const match = /^(\d{1,8})([HMSmun])$/.exec(String(grpc))
  return checked(match === null ? 0 : Math.ceil(Number(match[1]) * GRPC_UNITS[match[2]!]!), grpc)
}

function checked(timeoutMs: number, text: unknown): number {
  if (timeoutMs >= 1) return Math.min(timeoutMs, TIMEOUT_MS_MAX)
  throw requestInvalid(400, `time-out ${JSON.stringify(text)}: write Timeout-Ms: 1 to ${TIMEOUT_MS_MAX}`)
}
