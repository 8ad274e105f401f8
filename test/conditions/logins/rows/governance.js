import { govern, openLimitStore, rulesFromUrl } from 'fenbu/governance'
import { openRuleStore } from '../../../../dist/governance/rules/url-rules.js'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'

export const rows = {
  ...onEngines('shared limits', ['redis', 'fenbu'], {
    covers: ['governance openLimitStore'],
    async open(url, options) {
      const limitStore = closing(openLimitStore(url, { timeoutMs: 5_000, ...options }))
      const shared = { name: uniqueName(), whenStoreDown: 'reject' }
      const guard = govern({ limitStore, limit: { type: 'token-bucket', perSecond: 20, shared } })
      return { use: () => guard.run(() => {}), problem: () => limitStore.problem }
    },
  }),
  ...onEngines('a rule source', ['redis', 'fenbu'], {
    covers: ['governance rulesFromUrl'],
    async open(url, options) {
      const rules = closing(await rulesFromUrl(url, { verifyMs: 100, ...options }))
      return { use: () => rules.ready(), problem: () => rules.problem }
    },
  }),
  ...onEngines('a rule store', ['redis', 'fenbu'], {
    covers: [],
    async open(url, options) {
      const store = closing(await openRuleStore(url, options))
      return { use: () => store.get() }
    },
  }),
}
