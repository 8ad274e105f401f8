import type { VirtualTime } from '../../../sim/simulator/index.ts'
import { FenbuError } from '../../../src/platform/base/index.ts'
import { currentCall } from '../../../src/rpc/index.ts'
import type { CallRecord, HandlerRun } from './call-record.ts'

/** One message of a stream, in either direction, or the answer to a call. */
export interface Message {
  readonly call: number
  readonly run: number
  readonly index: number
  readonly body: Uint8Array
}

export function message(call: number, run: number, index: number, bytes: number): Message {
  return { call, run, index, body: new Uint8Array(bytes).fill(call + index + 1) }
}

/** Throws unless it is that message, down to its last byte. */
export function checkMessage(found: unknown, call: number, index: number, bytes: number): Message {
  const { call: of, index: at, body } = found as Message
  const fill = (call + index + 1) & 0xff
  const whole =
    body instanceof Uint8Array &&
    body.length === bytes &&
    (bytes === 0 || (body[0] === fill && body[bytes - 1] === fill && body[bytes >> 1] === fill))
  if (of !== call || at !== index || !whole)
    throw new Error(
      `message ${index} of call ${call} came as message ${at} of call ${of}, ${body?.length} bytes`,
    )
  return found as Message
}

export type Pause = (ms: number, signal?: AbortSignal) => Promise<void>

/** Waits in virtual time; rejects when the signal aborts. */
export function pauseIn(time: VirtualTime): Pause {
  return (ms, signal) =>
    new Promise((resolve, reject) => {
      if (ms === 0) {
        resolve()
        return
      }
      const aborted = (): void => {
        timer.cancel()
        reject(signal!.reason)
      }
      const timer = time.after(ms, () => {
        signal?.removeEventListener('abort', aborted)
        resolve()
      })
      if (signal?.aborted) aborted()
      else signal?.addEventListener('abort', aborted, { once: true })
    })
}

/** The service that every server of a run provides: each call does what its plan says, and is written down. */
export function handlersOf(
  server: number,
  records: readonly CallRecord[],
  pause: Pause,
  broken: (problem: unknown) => void,
  log: (what: string) => void,
) {
  const begin = (
    id: number,
    padding: Uint8Array,
  ): { record: CallRecord; run: HandlerRun; number: number } => {
    const record = records[id]!
    if (!Buffer.alloc(record.plan.argsBytes, id & 0xff).equals(padding))
      broken(new Error(`call ${id} came with other arguments than it was made with`))
    const run: HandlerRun = { server, taken: 0, sent: 0, sawEnd: false, abortCode: undefined, end: undefined }
    record.runs.push(run)
    log(`call ${id} runs at server ${server}, attempt ${currentCall().attempt}`)
    return { record, run, number: record.runs.length - 1 }
  }
  const rest = async ({ plan }: CallRecord, run: HandlerRun): Promise<void> => {
    if (!plan.attentive) return pause(plan.handlerPauseMs)
    const { signal } = currentCall()
    try {
      await pause(plan.handlerPauseMs, signal)
    } finally {
      if (signal.aborted) run.abortCode = (signal.reason as FenbuError).code
    }
  }
  const fail = ({ plan }: CallRecord, run: HandlerRun): never => {
    run.end = 'failed'
    throw plan.failure === 'typed'
      ? new FenbuError('SIM_FAILED', 'not-executed', 'as planned')
      : new Error('as planned')
  }
  const unary = async (id: number, padding: Uint8Array): Promise<Message> => {
    const { record, run, number } = begin(id, padding)
    await rest(record, run)
    if (record.plan.handlerFailsAfter !== undefined) fail(record, run)
    run.end = 'answered'
    return message(id, number, 0, record.plan.resultBytes)
  }
  async function* download(id: number, padding: Uint8Array): AsyncGenerator<Message> {
    const { record, run, number } = begin(id, padding)
    const { plan } = record
    record.opened++
    try {
      for (let index = 0; index < plan.messages; index++) {
        if (index === plan.handlerFailsAfter) fail(record, run)
        if (index === plan.handlerStopsAfter) break
        await rest(record, run)
        run.sent++
        yield message(id, number, index, plan.messageBytes)
      }
      run.end = 'answered'
    } finally {
      run.end ??= 'stopped'
      record.closed++
    }
  }
  async function* taken(
    record: CallRecord,
    run: HandlerRun,
    given: AsyncIterable<unknown>,
  ): AsyncGenerator<number> {
    const { plan } = record
    for await (const found of given) {
      try {
        checkMessage(found, plan.id, run.taken, plan.messageBytes)
      } catch (problem) {
        broken(problem)
      }
      run.taken++
      await rest(record, run)
      if (run.taken === plan.handlerFailsAfter) fail(record, run)
      yield run.taken
      if (run.taken === plan.handlerStopsAfter) return
    }
    run.sawEnd = true
  }
  const upload = async (id: number, padding: Uint8Array, given: AsyncIterable<unknown>): Promise<Message> => {
    const { record, run, number } = begin(id, padding)
    for await (const _count of taken(record, run, given));
    run.end = 'answered'
    return message(id, number, 0, record.plan.resultBytes)
  }
  async function* chat(
    id: number,
    padding: Uint8Array,
    given: AsyncIterable<unknown>,
  ): AsyncGenerator<Message> {
    const { record, run, number } = begin(id, padding)
    record.opened++
    try {
      for await (const count of taken(record, run, given)) {
        run.sent++
        yield message(id, number, count - 1, record.plan.messageBytes)
      }
      run.end = 'answered'
    } finally {
      run.end ??= 'stopped'
      record.closed++
    }
  }
  return {
    unary,
    download,
    upload,
    chat,
    // The same methods, which the caller declares idempotent.
    unaryTwice: unary,
    downloadTwice: download,
    uploadTwice: upload,
    chatTwice: chat,
    ping: (value: number): number => value,
  }
}

export type SimulatedService = ReturnType<typeof handlersOf>
