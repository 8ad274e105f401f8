/** Ctrl-C, SIGTERM and SIGHUP. The first signal requests a graceful shutdown, and the second forces one. */
export interface Interrupts {
  /** Aborted by the first signal. */
  readonly signal: AbortSignal
  /** Resolves at the first signal. */
  readonly requested: Promise<void>
  /** Rejects at the first signal, without cancelling `work`. */
  race<Value>(work: Promise<Value>): Promise<Value>
  stop(): void
}

class InterruptedError extends Error {
  constructor() {
    super('interrupted')
    this.name = 'InterruptedError'
  }
}

export function listenForInterrupts(onForce: () => void): Interrupts {
  const controller = new AbortController()
  const { signal } = controller
  const requested = new Promise<void>((resolve) => {
    signal.addEventListener('abort', () => resolve(), { once: true })
  })
  let askedMs = 0
  const listen = (): void => {
    if (!signal.aborted) {
      askedMs = performance.now()
      controller.abort()
    } else if (performance.now() - askedMs > SAME_REQUEST_MS) onForce()
  }
  // The reader of the output is gone, as in `npm start | head`, so shut down.
  const unread = (): void => controller.abort()
  for (const name of NAMES) process.on(name, listen)
  process.stdout.on('error', unread)
  return {
    signal,
    requested,
    race: (work) =>
      Promise.race([
        work,
        requested.then(() => {
          throw new InterruptedError()
        }),
      ]),
    stop: () => {
      for (const name of NAMES) process.off(name, listen)
    },
  }
}

const NAMES = ['SIGINT', 'SIGTERM', 'SIGHUP'] as const

/** One Ctrl-C may arrive twice: from the terminal, and from npm, which passes on its own. */
const SAME_REQUEST_MS = 300
