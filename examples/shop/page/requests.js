import { words } from './words.js'

const REPEAT_AFTER_MS = 1_000

/**
 * Sends a request to the gateway, and never throws. `code` names a failure. `isUnknown` is true if the request may have
 * taken effect all the same: only a status below 500 and the status 503 prove otherwise.
 */
export async function send(method, path, body) {
  try {
    const init = { method, headers: { 'content-type': 'application/json' }, body: JSON.stringify(body) }
    const response = await fetch(path, init)
    const { status, headers } = response
    const reply = await response.json()
    return {
      body: reply,
      status,
      headers,
      code: reply.error?.code,
      isUnknown: status >= 500 && status !== 503,
    }
  } catch {
    return { body: {}, code: words().unreachable, isUnknown: true }
  }
}

/**
 * Sends an idempotent POST. After an unknown outcome it calls `onUnknown(code)` and repeats the request, for as long as
 * the page is open. A repeat that is refused with 429 or 503 has not run, so the outcome of the earlier request stays
 * unknown. `wasSent` says that there is such an earlier request already.
 */
export async function postUntilKnown(path, body, onUnknown, wasSent = false) {
  for (let isRepeat = wasSent; ; isRepeat = true) {
    const reply = await send('POST', path, body)
    const isRefused = reply.status === 429 || reply.status === 503
    if (!reply.isUnknown && !(isRepeat && isRefused)) return reply
    onUnknown(reply.code)
    await sleep(REPEAT_AFTER_MS)
  }
}

export function sleep(ms) {
  return new Promise((resolve) => setTimeout(resolve, ms))
}
