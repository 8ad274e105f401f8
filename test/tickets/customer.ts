import { randomUUID } from 'node:crypto'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'

const OUTCOMES = ['completed', 'failed', 'cancelled']
const RETRY_MS = 300

/** A browser of examples/tickets. It repeats a request that gets no answer or a status from 500, and records that failure. */
export class Customer {
  failures = []
  /** Number of status streams that have sent a state. */
  streams = 0
  #deployment
  #signal
  #headers = {}

  constructor(deployment, name, signal) {
    this.#deployment = deployment
    this.name = name
    this.#signal = signal
  }

  async logIn(password) {
    const answer = await this.ask('/login', { name: this.name, password })
    if (answer.status === 204) this.#headers = { cookie: answer.headers['set-cookie'][0].split(';')[0] }
    return answer
  }

  buy(seat, card, key = randomUUID()) {
    return this.ask('/orders', { seat, card }, { 'idempotency-key': key })
  }

  ask(path, body, headers) {
    return this.#untilAnswered(path, async () => {
      const response = await this.#deployment.send(path, { body, headers: { ...this.#headers, ...headers } })
      const content = await text(response)
      if (response.statusCode >= 500) throw new Error(`${response.statusCode} ${content}`)
      return { status: response.statusCode, headers: response.headers, body: content && JSON.parse(content) }
    })
  }

  /** Reads the states of an order and reconnects, as an `EventSource` does. Returns the outcome. */
  async follow(order) {
    const path = `/orders/${order}/events`
    for (;;) {
      const state = await this.#untilAnswered(path, () => this.#lastState(path))
      if (OUTCOMES.includes(state)) return state
    }
  }

  async #lastState(path) {
    const response = await this.#deployment.send(path, { headers: this.#headers })
    if (response.statusCode !== 200) throw new Error(`${response.statusCode} ${await text(response)}`)

    let events = ''
    for await (const chunk of response) {
      if (events === '') this.streams++
      events += chunk
    }
    return /data: (\w+)\n\n$/.exec(events)?.[1]
  }

  async #untilAnswered(path, attempt) {
    for (;;) {
      try {
        return await attempt()
      } catch (error) {
        this.failures.push(`${path}: ${error.message}`)
        await sleep(RETRY_MS, undefined, { signal: this.#signal })
      }
    }
  }
}
