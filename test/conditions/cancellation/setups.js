import { until } from '../cell.js'

export { ignore, LOCK_ENGINES, onEach, prepareIds, REGISTRIES } from '../closing/setups.js'

export const TIMEOUT_MS = 300
/** A time that does not pass during a cell. */
export const LONG_MS = 100_000
export const ABORTS = ['before', 'waiting', 'arriving']

/** The ids of both options of these types. */
export const optionsOf = (...types) => types.flatMap((type) => [`${type}.signal`, `${type}.timeoutMs`])

/** Repeats a call of a client whose own timeout is too short for a busy machine. */
export async function patiently(call) {
  const [result] = await until('successful call', () =>
    call().then(
      (value) => [value],
      () => undefined,
    ),
  )
  return result
}

/** A function `run` of the application that waits for `unblock`, with the members of a row that observe it. */
export function blockingWork() {
  let hasBegun = false
  let onBegun
  let unblock
  const begun = new Promise((resolve) => {
    onBegun = resolve
  })
  const unblocked = new Promise((resolve) => {
    unblock = resolve
  })
  function run() {
    hasBegun = true
    onBegun()
    return unblocked
  }
  return { run, blocked: () => begun, unblock, happened: () => hasBegun }
}
