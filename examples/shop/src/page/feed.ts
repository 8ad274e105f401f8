import type { ServerResponse } from 'node:http'
import { HttpError, type Reply } from '../gateway/http-endpoint.ts'

/** Server-sent events: the newest state to every viewer, at once and after every change. */
export class Feed {
  readonly #read: () => unknown
  readonly #watched: (watched: boolean) => void
  readonly #viewers = new Set<ServerResponse>()
  #timer: NodeJS.Timeout | undefined
  #sent = ''
  #idlePolls = 0

  /** `watched` is called when the first viewer connects and when the last one disconnects. */
  constructor(read: () => unknown, watched: (watched: boolean) => void) {
    this.#read = read
    this.#watched = watched
  }

  get reply(): Reply {
    if (this.#viewers.size >= VIEWERS_MAX)
      throw new HttpError(
        503,
        'HTTP_TOO_MANY',
        `the limit of ${VIEWERS_MAX} event streams is reached; close another page of the shop`,
      )
    const headers = { 'content-type': 'text/event-stream; charset=utf-8', 'x-accel-buffering': 'no' }
    return { status: 200, headers, body: undefined, stream: (response) => this.#join(response) }
  }

  /** Ends all streams. */
  close(): void {
    for (const viewer of this.#viewers) viewer.end()
  }

  #join(viewer: ServerResponse): void {
    this.#viewers.add(viewer)
    viewer.on('error', () => viewer.destroy())
    viewer.on('close', () => this.#leave(viewer))
    this.#sent = JSON.stringify(this.#read())
    viewer.write(`retry: ${RETRY_MS}\n${event(this.#sent)}`)
    if (this.#timer) return
    this.#timer = setInterval(() => this.#poll(), POLL_MS)
    this.#watched(true)
  }

  #leave(viewer: ServerResponse): void {
    if (!this.#viewers.delete(viewer) || this.#viewers.size > 0) return
    clearInterval(this.#timer)
    this.#timer = undefined
    this.#watched(false)
  }

  #poll(): void {
    const state = JSON.stringify(this.#read())
    const changed = state !== this.#sent
    this.#idlePolls = changed ? 0 : this.#idlePolls + 1
    this.#sent = state
    if (changed) this.#send(event(state))
    else if (this.#idlePolls % HEARTBEAT_POLLS === 0) this.#send(': heartbeat\n\n')
  }

  /** Writes to each viewer. A slow viewer skips states, and gets the newest when its buffer drains. */
  #send(text: string): void {
    for (const viewer of this.#viewers) {
      if (!viewer.writableNeedDrain) viewer.write(text)
      else if (viewer.listenerCount('drain') === 0)
        viewer.once('drain', () => viewer.write(event(this.#sent)))
    }
  }
}

function event(json: string): string {
  return `data: ${json}\n\n`
}

/** Poll interval for state changes while there are viewers, in ms. */
const POLL_MS = 150

/** Idle polls between heartbeats, which detect dead connections. */
const HEARTBEAT_POLLS = 100

/** Reconnect delay of the browser, in ms. */
const RETRY_MS = 500

const VIEWERS_MAX = 16
