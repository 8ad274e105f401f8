import { connect } from 'node:net'
import { Latencies } from './latencies.js'
import { requestsOf } from './requests.js'

const EVENT_XID = -1
const PING_XID = -2
const SESSION_MS = 40_000
/** An idle client pings after a third of its session timeout, or earlier. */
export const PING_EVERY_MS = 10_000

/** One connection with a session that keeps a fixed number of requests in flight. */
export class Load {
  #socket
  #rest = Buffer.alloc(0)
  #waiting
  #answered = 0
  #xid = 0
  #request
  #running = false
  #idle
  #inFlight = 0
  /** When the requests that wait were sent, with how many there are of each moment. */
  #sent = []
  #latencies

  /** `onEvent` receives every watch event. */
  constructor(onEvent = () => undefined) {
    this.onEvent = onEvent
  }

  static async open(port, onEvent) {
    const load = new Load(onEvent)
    load.#socket = connect({ host: '127.0.0.1', port, noDelay: true })
    load.#socket.on('data', (chunk) => load.#receive(chunk))
    load.#socket.on('error', (error) => {
      throw error
    })
    load.#socket.on('end', () => {
      throw new Error(`the server at port ${port} closed a connection`)
    })
    const hello = Buffer.alloc(4 + 45)
    hello.writeInt32BE(45, 0)
    hello.writeInt32BE(SESSION_MS, 16)
    hello.writeInt32BE(16, 28)
    await load.call(hello)
    return load
  }

  /** Sends one frame and resolves with its answer. */
  call(frame) {
    return new Promise((resolve) => {
      this.#waiting = resolve
      this.#socket.write(frame)
    })
  }

  /** Sends a frame without waiting for its reply. */
  tell(frame) {
    this.#socket.write(frame)
  }

  /** Keeps a number of requests in flight until `stop`. */
  start(operation, connection, inFlight) {
    this.#request = requestsOf(operation, connection)
    this.#running = true
    this.#answered = 0
    this.#latencies = new Latencies()
    this.#send(inFlight)
  }

  /** Resolves with the number of replies and their latencies, once no request is in flight. */
  stop() {
    this.#running = false
    const counted = { answers: this.#answered, latencies: this.#latencies }
    this.#latencies = new Latencies()
    return new Promise((resolve) => {
      this.#idle = () => resolve(counted)
      if (this.#inFlight === 0) this.#idle()
    })
  }

  end() {
    this.#socket.destroy()
  }

  #send(count) {
    const frames = []
    for (let i = 0; i < count; i++) frames.push(this.#request(++this.#xid))
    this.#inFlight += count
    this.#sent.push({ atMs: performance.now(), count })
    this.#socket.write(count === 1 ? frames[0] : Buffer.concat(frames))
  }

  #receive(chunk) {
    const bytes = this.#rest.length === 0 ? chunk : Buffer.concat([this.#rest, chunk])
    let at = 0
    let frames = 0
    while (bytes.length - at >= 4) {
      const end = at + 4 + bytes.readInt32BE(at)
      if (end > bytes.length) break
      const xid = bytes.readInt32BE(at + 4)
      if (this.#waiting && xid !== EVENT_XID) {
        const waiting = this.#waiting
        this.#waiting = undefined
        waiting(bytes.subarray(at, end))
      } else if (xid === EVENT_XID) this.onEvent()
      else if (bytes.readInt32BE(at + 16) !== 0) throw new Error(`error ${bytes.readInt32BE(at + 16)}`)
      else if (xid !== PING_XID) frames++
      at = end
    }
    this.#rest = bytes.subarray(at)
    if (frames === 0) return
    this.#time(frames)
    this.#inFlight -= frames
    this.#answered += frames
    if (this.#running) this.#send(frames)
    else if (this.#inFlight === 0) this.#idle?.()
  }

  /** Answers come in the order of the requests. */
  #time(frames) {
    const nowMs = performance.now()
    for (let left = frames; left > 0; ) {
      const first = this.#sent[0]
      const taken = Math.min(left, first.count)
      this.#latencies.add(nowMs - first.atMs, taken)
      left -= taken
      first.count -= taken
      if (first.count === 0) this.#sent.shift()
    }
  }
}
