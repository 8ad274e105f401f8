import type { IncomingHttpHeaders } from 'node:http'
import { EXACT_INTEGERS_HEADER, type JsonSender, type JsonText } from '../../platform/base/index.ts'
import { toJson } from '../../platform/bytes/codec/index.ts'
import { type RemoteFailure, withoutDetails } from '../core/index.ts'

const JAVASCRIPT_AGENT = /^(?:mozilla|node|undici|axios|got|deno|bun)\b/i

/** Identifies a JavaScript caller: `node:http` sends no `User-Agent`, and the other clients name themselves. */
export function senderOf(headers: IncomingHttpHeaders): JsonSender {
  if (headers[EXACT_INTEGERS_HEADER] === 'true') return 'exact'
  const agent = headers['user-agent']
  return agent === undefined || JAVASCRIPT_AGENT.test(agent) ? 'javascript' : 'exact'
}

/** Encodes `{ code, message, outcome, details? }`. Details that JSON cannot represent are omitted. */
export function jsonFailure({ code, message, outcome, details }: RemoteFailure): JsonText {
  const body = { code, message, outcome }
  if (details === undefined) return { text: JSON.stringify(body), hasBigint: false }
  try {
    return toJson({ ...body, details })
  } catch (error) {
    return jsonFailure(withoutDetails({ ...body, details }, error))
  }
}

export function jsonHeaders({ hasBigint }: JsonText): Record<string, string> {
  const headers = contentHeaders('application/json')
  if (hasBigint) headers[EXACT_INTEGERS_HEADER] = 'true'
  return headers
}

export function contentHeaders(contentType: string): Record<string, string> {
  return { 'content-type': contentType, 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' }
}
