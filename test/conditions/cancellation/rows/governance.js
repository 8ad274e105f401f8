import { connect } from 'fenbu'
import { govern, openLimitStore, rulesFromUrl } from 'fenbu/governance'
import { openRuleStore } from '../../../../dist/governance/rules/url-rules.js'
import { blockingWork, ignore, LONG_MS, onEach, optionsOf, TIMEOUT_MS } from '../setups.js'

const PERMITS = 1_000

const isFull = (guard) => guard.run(ignore).catch(() => true)

/** The same limiter behind the network and without it. */
async function openLimiters({ url, direct, name, own }) {
  const limiterOn = async (limits) => {
    const app = own(await connect({ registry: 'static:', limits }, { limits: { timeoutMs: 30_000 } }))
    return app.limiter(name, { permits: PERMITS, windowMs: LONG_MS })
  }
  const [limiter, other] = [await limiterOn(url), await limiterOn(direct)]
  return { limiter, other }
}

export const rows = {
  'a running function': {
    covers: ['governance RunOptions.signal', 'governance PolicyOptions.timeoutMs'],
    codes: ['GOVERNANCE_TIMEOUT'],
    open() {
      const work = blockingWork()
      let guard
      function call({ signal, timeoutMs }) {
        guard = govern({ timeoutMs, bulkhead: { maxConcurrent: 1 } })
        return guard.run(work.run, { signal })
      }
      return { ...work, call, isLeft: () => isFull(guard) }
    },
  },
  'the queue of a bulkhead': {
    covers: ['governance BulkheadOptions.maxWaitMs'],
    codes: ['GOVERNANCE_BULKHEAD_FULL'],
    open() {
      const holder = blockingWork()
      let guard
      let hasRun = false
      function call({ signal, timeoutMs }) {
        guard = govern({ bulkhead: { maxConcurrent: 1, maxQueued: 1, maxWaitMs: timeoutMs } })
        void guard.run(holder.run)
        return guard.run(
          () => {
            hasRun = true
          },
          { signal },
        )
      }
      return { ...holder, call, happened: () => hasRun, isLeft: () => isFull(guard) }
    },
  },
  'the wait for a rate limit': {
    covers: ['governance LimitOptions.maxWaitMs'],
    conditions: ['before', 'waiting'],
    async open() {
      const guard = govern({ limit: { type: 'pacing', perSecond: 0.02, maxWaitMs: 60_000 } })
      await guard.run(ignore)
      const { run, happened } = blockingWork()
      return { call: ({ signal }) => guard.run(run, { signal }), happened, blocked: async () => {} }
    },
  },
  ...onEach(['redis', 'fenbu'], 'a shared limit', {
    covers: ['governance LimitStoreOptions.timeoutMs'],
    codes: ['GOVERNANCE_LIMITED'],
    open({ url, name, own }) {
      const limit = { type: 'token-bucket', perSecond: 5, shared: { name, whenStoreDown: 'reject' } }
      let hasRun = false
      function call({ signal, timeoutMs }) {
        const limitStore = own(openLimitStore(url, { timeoutMs: Math.min(timeoutMs, 30_000) }))
        return govern({ limitStore, limit }).run(
          () => {
            hasRun = true
          },
          { signal },
        )
      }
      return { call, happened: () => hasRun }
    },
  }),
  ...onEach(['redis', 'fenbu'], 'take of a limiter', {
    covers: optionsOf('governance RateLimiterCallOptions'),
    codes: ['GOVERNANCE_TIMEOUT'],
    async open(given) {
      const { limiter, other } = await openLimiters(given)
      let ownTakes = 0
      const happened = async () => (await other.take('ann')).remaining < PERMITS - ++ownTakes
      return { call: (options) => limiter.take('ann', options), happened }
    },
  }),
  ...onEach(['redis', 'fenbu'], 'reset of a limiter', {
    codes: ['GOVERNANCE_TIMEOUT'],
    async open(given) {
      const { limiter, other } = await openLimiters(given)
      await other.take('ann')
      const happened = async () => (await other.take('ann')).remaining === PERMITS - 1
      return { call: (options) => limiter.reset('ann', options), happened }
    },
  }),
  ...onEach(['redis', 'fenbu'], 'ready of a limit store', {
    covers: optionsOf('governance LimitStore.ready(options)'),
    codes: ['ENGINE_UNREACHABLE'],
    open: ({ url, own }) => ({ call: (options) => own(openLimitStore(url)).ready(options) }),
  }),
  ...onEach(['fenbu'], 'ready of a rule source', {
    covers: optionsOf('governance RuleReadyOptions'),
    codes: ['GOVERNANCE_RULES_UNREACHABLE'],
    open: ({ url, own }) => ({ call: async (options) => own(await rulesFromUrl(url)).ready(options) }),
  }),
  ...onEach(['redis', 'etcd', 'consul', 'nacos', 'fenbu'], 'set of a rule store', {
    covers: ['governance RuleStoreOptions.timeoutMs'],
    conditions: ['timeout'],
    codes: ['ENGINE_UNREACHABLE', 'COORDINATION_REQUEST_TIMEOUT', 'COORDINATION_CONNECTION_LOSS'],
    async open({ url, direct, name, own }) {
      const other = own(await openRuleStore(direct, { root: name }))
      const store = own(await openRuleStore(url, { root: name, timeoutMs: TIMEOUT_MS }))
      return { call: () => store.set({ format: 1, rules: [] }), happened: () => other.get() }
    },
  }),
}
