import { govern, rulesFromCode } from 'fenbu/governance'
import { createRpcClient } from 'fenbu/rpc'
import { abortListener, awaited, decline, listener, plain, uncaught } from '../kinds.js'

const fallback = { type: 'value', value: 'substitute' }

/** Runs a function that fails, and returns a counter of the guard. */
const counting = (options, read) => async () => {
  const guard = govern(options)
  await guard.run(decline).catch(() => {})
  return read(guard.status())
}
const predicate = (withPromise, gate) => ({ effect: 'any', throwFails: false, withPromise, gate })

export const rows = {
  run: awaited(['governance Guard.run(fn)'], (fn) => {
    const guard = govern({ bulkhead: { maxConcurrent: 1 }, retry: { when: () => true, delayMs: 1 } })
    return () => guard.run(fn)
  }),
  on: {
    ...uncaught(['governance GuardOptions.on'], (on) => () => govern({ on, fallback }).run(decline)),
    gate: ['throws'],
  },
  'retry.when': plain(
    ['governance RetryOptions.when'],
    'retry.when',
    () => false,
    (when) => counting({ retry: { delayMs: 1, when } }, ({ retries }) => retries),
    predicate(0, ['throws', 'returns a promise']),
  ),
  isFailure: plain(
    ['governance GuardOptions.isFailure'],
    'isFailure',
    () => false,
    (isFailure) => counting({ isFailure, breaker: { minCalls: 1 } }, ({ breaker }) => breaker),
    predicate('open'),
  ),
  fallbackWhen: plain(
    ['governance GuardOptions.fallbackWhen'],
    'fallbackWhen',
    () => true,
    (fallbackWhen) => () => govern({ fallbackWhen, fallback }).run(decline),
  ),
  'fallback.call': awaited(
    ['governance FallbackOptions.call'],
    (call) => () => govern({ fallback: { type: 'call', call } }).run(decline),
  ),
  'mock.call': awaited(
    ['governance MockOptions.call'],
    (call) => () => govern({ mock: { type: 'call', call } }).run(decline),
  ),
  'listener of rules': listener(
    ['governance RuleSource.subscribe(listener)'],
    'rules.subscribe',
    (fn) => {
      const rules = rulesFromCode({ format: 1, rules: [] })
      rules.subscribe(fn)
      let timeoutMs = 100
      return () => void rules.set({ format: 1, rules: [{ side: 'consumer', timeoutMs: ++timeoutMs }] })
    },
    { gate: ['throws undefined', 'rejects as a thenable'] },
  ),
  'own rule source': plain(
    ['governance RuleSource.subscribe'],
    'subscribe',
    () => () => {},
    (subscribe) => {
      const options = { registry: { watch: decline }, rules: { subscribe } }
      return () => createRpcClient(options).close()
    },
  ),
  'listener of the signal': abortListener(
    (listen) => govern({ timeoutMs: 1, fallback }).run(({ signal }) => listen(signal)),
    { gate: ['throws'] },
  ),
}
