import { randomUUID } from 'node:crypto'
import { onTestFinished, vi } from 'vitest'
import { connect } from '../../src/session/index.ts'

export const MINUTE = 60_000
export const HOUR = 60 * MINUTE
export const DAY = 24 * HOUR

/** Returns a function that connects clients, which stand for processes and share a namespace of this test. */
export function clientsOf(target, shared = {}) {
  const namespace = randomUUID()
  return async (options = {}, via = target) => {
    const sessions = await connect(via, { namespace, timeoutMs: 60_000, ...shared, ...options })
    onTestFinished(() => sessions.close())
    return sessions
  }
}

/** Stops `Date.now` until the end of the test, and returns a function that advances it. */
export function stopClock() {
  let nowMs = Date.now()
  const spy = vi.spyOn(Date, 'now').mockImplementation(() => nowMs)
  onTestFinished(() => spy.mockRestore())
  return (ms) => {
    nowMs += ms
  }
}

/** The data that a framework would see, without the reserved property. */
export function plain(session) {
  return JSON.parse(JSON.stringify(session))
}

export function cookie(maxAgeMs) {
  return { originalMaxAge: maxAgeMs, expires: new Date(Date.now() + maxAgeMs), httpOnly: true, path: '/' }
}

/** Collects the messages of the session warnings that the test causes. */
export function warnings() {
  const messages = []
  const spy = vi.spyOn(process, 'emitWarning').mockImplementation((message, options) => {
    if (options?.type === 'FenbuSessionWarning') messages.push(message)
  })
  onTestFinished(() => spy.mockRestore())
  return messages
}
