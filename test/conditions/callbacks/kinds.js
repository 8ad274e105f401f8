// The common kinds of rows. `table.js` describes their fields.

/** A listener, whose failure changes nothing. */
export const listener = (covers, hook, open, more) => ({ covers, effect: 'none', hook, open, ...more })

/** A function that fenbu awaits, and whose failure fails the operation. */
export const awaited = (covers, open, more) => ({ covers, effect: 'fails', open, ...more })

/** A function that fenbu calls again after a failure. */
export const retried = (covers, open, more) => ({ covers, effect: 'retried', open, ...more })

/** A function that must return a plain value. Its throw is the error of the operation. */
export const plain = (covers, hook, good, open, more) => ({
  covers,
  effect: 'fails',
  isPlain: true,
  throwFails: true,
  hook,
  good,
  open,
  ...more,
})

/** A listener whose errors the manual declares to be uncaught exceptions. */
export const uncaught = (covers, open) => ({
  covers,
  effect: 'none',
  isUncaught: true,
  conditions: ['throws', 'rejects'],
  open,
})

/** A listener of a signal from fenbu. `abort(listen)` passes such a signal to `listen`, and makes it abort. */
export const abortListener = (abort, more) =>
  listener([], 'a listener of a signal', listening(abort), { conditions: ['throws', 'rejects'], ...more })

/** Like `abortListener`, for the signal of a lease. */
export const leaseListener = (abort) => uncaught([], listening(abort))

const listening = (abort) => (fn) => async () => {
  const listen = (signal) =>
    new Promise((resolve) => {
      signal.addEventListener('abort', fn)
      signal.addEventListener('abort', () => resolve())
    })
  await abort(listen)
}

export const schemaOf = (validate) => ({ '~standard': { version: 1, vendor: 'test', validate } })

/** The `validate` of a schema. */
export const validation = (open) =>
  awaited(["platform StandardSchema.'~standard'.validate"], (fn) => open(schemaOf(fn)), {
    good: (value) => ({ value }),
  })

export function decline() {
  throw new Error('declined')
}
