import { connect } from 'fenbu'
import { govern, openLimitStore, rulesFromUrl } from 'fenbu/governance'
import { openRuleStore } from '../../../../dist/governance/rules/url-rules.js'
import { ignore, NAME, onEach } from '../setups.js'

const RULE_ENGINES = ['redis', 'etcd', 'consul', 'nacos', 'fenbu']

export const rows = {
  ...onEach(['redis', 'fenbu'], 'a limit store', {
    open(url) {
      const limitStore = openLimitStore(url, { timeoutMs: 3_000 })
      const guard = govern({
        limitStore,
        limit: { type: 'token-bucket', perSecond: 5, shared: { name: NAME, whenStoreDown: 'reject' } },
      })
      return { handle: limitStore, use: () => guard.run(ignore) }
    },
  }),
  ...onEach(['redis', 'fenbu'], 'an application with a limiter', {
    async open(limits) {
      const app = await connect({ registry: 'static:', limits }, { limits: { timeoutMs: 3_000 } })
      const limiter = app.limiter(NAME, { permits: 5, windowMs: 60_000 })
      return { handle: app, use: () => limiter.take('ann') }
    },
  }),
  ...onEach(RULE_ENGINES, 'a rule source', {
    covers: ['governance RuleSource.close'],
    conditions: ['idle'],
    async open(url) {
      const rules = await rulesFromUrl(url)
      return { handle: rules, use: () => rules.ready() }
    },
  }),
  ...onEach(RULE_ENGINES, 'a rule store', {
    conditions: ['busy'],
    async open(url) {
      const store = await openRuleStore(url)
      return { handle: store, use: () => store.get() }
    },
  }),
}
