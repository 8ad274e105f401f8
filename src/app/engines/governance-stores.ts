// The start-up wait for rules and shared limits. Calls work without either, so an outage only causes a warning.
import type { LimitStore, RuleSource } from '../../governance/index.ts'
import { checkLocalRules } from '../../governance/internal.ts'
import { boundedWait, describeProblem } from '../../platform/base/index.ts'
import { nodeTimers } from '../../platform/host/index.ts'
import { UserHook, warnAtStart } from '../../platform/telemetry/index.ts'
import type { ResolvedConnectOptions } from '../options.ts'

const SUBSCRIBE = new UserHook('subscribe of the rule source')

/** Longest wait for each of these stores, in ms. */
const WAIT_MS_MAX = 5_000

/**
 * Waits until each rule source of the application has rules or a problem. Throws as `checkLocalRules` does, and warns of other
 * sources without rules. `isStoreDown` is true if the engine of `rules` has already failed to answer, so that a start on the cached lists is not delayed.
 */
export async function waitForRules(
  rules: RuleSource | undefined,
  isStoreDown: boolean,
  limitStore: LimitStore | undefined,
  options: ResolvedConnectOptions,
): Promise<void> {
  const sources = new Set([rules, options.consume.rules, options.provide.rules])
  const waits = [...sources].map(async (source) => {
    // The RPC client and server refuse a value that is no source.
    if (typeof source?.subscribe !== 'function') return

    let reason: string | undefined
    if (source === rules && isStoreDown) reason = 'the engine has not answered'
    else reason = await firstRules(source, options).then(() => undefined, describeProblem)
    options.signal?.throwIfAborted()

    const { consume, provide } = options
    if (source === (consume.rules ?? rules))
      checkLocalRules(source, 'consumer', consume.limitStore ?? limitStore)
    if (source === (provide.rules ?? rules))
      checkLocalRules(source, 'provider', provide.limitStore ?? limitStore)
    if (reason !== undefined) warnOfMissingRules(source, reason)
  })
  await Promise.all(waits)
}

/** Rejects only for a mistake in this process, such as an invalid URL or a missing driver. */
export async function waitForLimitStore(
  store: LimitStore,
  { timeoutMs, signal }: ResolvedConnectOptions,
): Promise<void> {
  try {
    await store.ready({ timeoutMs: Math.min(timeoutMs, WAIT_MS_MAX), ...(signal && { signal }) })
  } catch (error) {
    // A store with a problem has logged it, and probes the engine until it answers.
    if (store.problem === undefined) throw error
  }
}

/** Does not use `ready`, because an application's own source need not have it. */
function firstRules(source: RuleSource, options: ResolvedConnectOptions): Promise<void> {
  const timeoutMs = Math.min(options.timeoutMs, WAIT_MS_MAX)
  const timedOut = (): Error => new Error(`there was no answer within ${timeoutMs} ms`)
  return boundedWait<void>(nodeTimers, { signal: options.signal, timeoutMs, timedOut }, (resolve, reject) => {
    const check = (): void => {
      if (source.current) resolve()
      else if (source.problem) reject(source.problem)
    }
    check()
    const unsubscribe = SUBSCRIBE.value(source, source.subscribe(check))
    return () => SUBSCRIBE.call(() => unsubscribe?.())
  })
}

function warnOfMissingRules({ name, current }: RuleSource, reason: string): void {
  if (current !== undefined) return
  warnAtStart(
    `the application starts without its governance rules (${name}), and applies them once they can be read: ${reason}`,
    'FenbuRules',
  )
}
