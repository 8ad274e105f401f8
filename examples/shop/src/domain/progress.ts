import type { AcceptedOrder, Order, Progress, Stage } from './services.ts'

/** Builds the progress of an asynchronous order: `accepted`, followed by the given stages. */
export function progressOf({ id, item, quantity, acceptedAtMs }: AcceptedOrder, ...more: Stage[]): Progress {
  const stages: readonly Stage[] = ['accepted', ...more]
  return { id, item, quantity, acceptedAtMs, status: stages.at(-1) ?? 'accepted', stages }
}

/** The customer's view of a stored order: the order itself if it was synchronous, otherwise its progress. */
export function customerViewOf(order: Order, done: ReadonlySet<string>): Order | Progress {
  const later = (['shipped', 'notified'] as const).filter((stage) => done.has(stage))
  const { status, acceptedAtMs = order.placedAtMs } = order
  if (order.acceptedAtMs === undefined && !done.has('notified')) return order
  const settled: Stage[] = status === 'pending' ? [] : [status === 'confirmed' ? 'confirmed' : 'rejected']
  return progressOf({ ...order, acceptedAtMs }, ...settled, ...later)
}

export function isProgress(order: Order | Progress): order is Progress {
  return 'stages' in order
}
