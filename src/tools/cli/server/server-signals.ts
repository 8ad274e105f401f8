import { EXIT } from '../exit.ts'

const STOP_SIGNALS = ['SIGINT', 'SIGTERM'] as const

/** Signals within this many ms count as one: a Ctrl-C can arrive both from the terminal and from npx. */
const SAME_REQUEST_MS = 300

/** The signal handlers of `fenbu server`. */
export interface ServerSignals {
  /** Aborts on the first SIGINT or SIGTERM. A second signal exits immediately. */
  readonly stopping: AbortSignal
  /** Sets the handler of SIGHUP. */
  onHangUp(listener: () => void): void
  /** Removes the handlers, unless a signal has arrived: its second copy must not change the exit code. */
  close(): void
}

export function listenForSignals(): ServerSignals {
  const controller = new AbortController()
  let askedMs: number | undefined
  let reload: (() => void) | undefined
  const stop = (): void => {
    askedMs ??= performance.now()
    controller.abort()
    if (performance.now() - askedMs > SAME_REQUEST_MS) process.exit(EXIT.FORCED)
  }
  for (const signal of STOP_SIGNALS) process.on(signal, stop)
  return {
    stopping: controller.signal,
    onHangUp(listener) {
      reload = listener
      process.on('SIGHUP', listener)
    },
    close() {
      if (controller.signal.aborted) return
      for (const signal of STOP_SIGNALS) process.off(signal, stop)
      if (reload) process.off('SIGHUP', reload)
    },
  }
}
