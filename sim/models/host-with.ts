import type { Host, ModelTypes } from '../simulator/index.ts'

/** The methods that a component overrides. */
type Own<T extends ModelTypes> = Pick<Host<T>, 'send' | 'sendAfter' | 'persist'> &
  Partial<Pick<Host<T>, 'answer'>>

/** Adapts a node's host for a component that has its own message and write types. */
export function hostWith<T extends ModelTypes>(host: Host, own: Own<T>): Host<T> {
  return {
    node: host.node,
    seed: host.seed,
    get monotonicMs() {
      return host.monotonicMs
    },
    get wallMs() {
      return host.wallMs
    },
    after: (delayMs, action) => host.after(delayMs, action),
    answer: (request, outcome, value) => host.answer(request, outcome, value),
    reaches: () => host.reaches(),
    halt: (reason) => host.halt(reason),
    ...own,
  }
}
