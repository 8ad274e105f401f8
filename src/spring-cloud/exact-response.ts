import { EXACT_INTEGERS_HEADER, type JsonSender, parseExactJson } from '../platform/base/index.ts'

/** Replaces `json()` of a response and of its clones by one that does not round integers. */
export function withExactJson(response: Response): Response {
  return Object.assign(response, {
    json: async () => parseExactJson(await response.text(), senderOf(response.headers)),
    clone: () => withExactJson(Response.prototype.clone.call(response)),
  })
}

/** fenbu's HTTP endpoint sends these two headers. Spring's `Cache-Control` has more directives. */
function senderOf(headers: Headers): JsonSender {
  const isFenbu =
    headers.get('cache-control') === 'no-store' && headers.get('x-content-type-options') === 'nosniff'
  return isFenbu && headers.get(EXACT_INTEGERS_HEADER) !== 'true' ? 'javascript' : 'exact'
}
