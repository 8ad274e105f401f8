// One customer's HTTP requests. Without an agent, each has a connection of its own, as behind a proxy without keep-alive to its upstream.
import { randomUUID } from 'node:crypto'
import { type Agent, request as httpRequest } from 'node:http'
import { text } from 'node:stream/consumers'
import { setTimeout as sleep } from 'node:timers/promises'
import type { Journal } from './journal.ts'

/** Longer than every timeout of the application. */
const ANSWER_MS = 60_000
const RETRY_MS = 500

interface Request {
  readonly method: string
  readonly path: string
  readonly headers?: Record<string, string>
  /** A string is sent as it is, and anything else as JSON. */
  readonly body?: unknown
}

export class Customer {
  /** Headers of every request. */
  readonly headers: Record<string, string> = { 'content-type': 'application/json' }
  readonly #name: string
  readonly #port: number
  readonly #journal: Journal
  readonly #closed: AbortSignal
  readonly #agent: Agent | false

  constructor(
    name: string,
    port: number,
    journal: Journal,
    closed: AbortSignal,
    agent: Agent | false = false,
  ) {
    this.#name = name
    this.#port = port
    this.#journal = journal
    this.#closed = closed
    this.#agent = agent
  }

  async logIn(): Promise<void> {
    const { headers } = await this.send({ method: 'POST', path: '/login', body: { name: this.#name } }, [201])
    this.headers['cookie'] = headers['set-cookie']?.[0].split(';')[0] ?? ''
  }

  async order(line: unknown, statuses: readonly number[], key: string = randomUUID()) {
    const sentAt = performance.now()
    const answer = await this.send(orderRequest(line, key), statuses)
    if (answer.status === 201) this.#journal.acknowledge(this.#name, answer.body, sentAt)
    return answer
  }

  async pay(orderId: string, statuses: readonly number[], paymentId: string = randomUUID()): Promise<void> {
    const request = { method: 'POST', path: `/orders/${orderId}/payment`, body: { paymentId } }
    const { status } = await this.send(request, statuses)
    if (status === 202) this.#journal.payments.set(orderId, paymentId)
    if (status === 410) this.#journal.paidLate.add(orderId)
  }

  async statusOf(orderId: string): Promise<string> {
    return (await this.send({ method: 'GET', path: `/orders/${orderId}` }, [200])).body.status
  }

  /** Sends an order, and closes the connection after `afterMs` without reading the answer. */
  async abandonOrder(line: unknown, key: string, afterMs: number): Promise<void> {
    this.#journal.abandoned.add(this.#name)
    await this.#attempt(orderRequest(line, key), afterMs).catch(() => undefined)
  }

  /**
   * Repeats a request until it gets a status below 500, which should be one of `statuses`. The journal gets every attempt
   * that failed, so a retry hides nothing.
   */
  async send(request: Request, statuses: readonly number[]) {
    const describe = (result: string) => `${this.#name}: ${request.method} ${request.path}: ${result}`
    const pending = { sentAt: performance.now() }
    this.#journal.pending.add(pending)

    for (;;) {
      const answer = await this.#attempt(request, ANSWER_MS).catch((error) => ({ error }))
      const result = answer.error ? String(answer.error) : `${answer.status} ${JSON.stringify(answer.body)}`
      if (answer.status < 500) {
        if (!statuses.includes(answer.status)) this.#journal.wrongAnswers.push(describe(result))
        this.#journal.pending.delete(pending)
        return answer
      }
      this.#journal.fail(describe(result))
      await sleep(RETRY_MS, undefined, { signal: this.#closed })
    }
  }

  async #attempt({ method, path, headers, body }: Request, timeoutMs: number) {
    const options = {
      host: '127.0.0.1',
      port: this.#port,
      agent: this.#agent,
      signal: AbortSignal.timeout(timeoutMs),
    }
    const response = await new Promise((resolve, reject) => {
      const request = httpRequest({ ...options, method, path, headers: { ...this.headers, ...headers } })
      this.#journal.connections.add(request)
      request
        .on('close', () => this.#journal.connections.delete(request))
        .on('response', resolve)
        .on('error', reject)
        .end(typeof body === 'string' ? body : JSON.stringify(body))
    })
    return {
      status: response.statusCode,
      headers: response.headers,
      body: JSON.parse((await text(response)) || '{}'),
    }
  }
}

function orderRequest(body: unknown, key: string): Request {
  return { method: 'POST', path: '/orders', headers: { 'idempotency-key': key }, body }
}
