/** Start of the message of a `vi.waitFor` that timed out in a mutant run. */
export const WAIT_TIMED_OUT = 'vi.waitFor timed out'

/** True if a test failed because a time limit of Vitest expired: of the test, a hook, `expect.poll` or `vi.waitFor`. */
export function isTimeout(error) {
  if (!error) return false
  const { message = '', stack = '', cause } = error
  return (
    /^(Test|Hook) timed out in|^Timed out in waitUntil|^expect\.poll\(\).* didn't resolve/.test(message) ||
    message.startsWith(WAIT_TIMED_OUT) ||
    stack.includes('__VITEST_POLL_CHAIN__') ||
    cause?.message === 'Matcher did not succeed in time.'
  )
}
