import { connect } from 'fenbu'
import { closing, uniqueName } from '../../cell.js'
import { onEngines } from '../accounts.js'

const rowOf = (targetsOf) => ({
  covers: ['app connect'],
  async open(url, options) {
    const app = closing(await connect(targetsOf(url), { timeoutMs: 5_000, ...options }))
    return { use: async () => (await app.lock(uniqueName())).close(), problem: () => app.status.notes }
  },
})

export const rows = {
  ...onEngines(
    'an application',
    ['postgres', 'mysql', 'redis', 'fenbu'],
    rowOf((url) => url),
  ),
  ...onEngines('its separate locks', ['postgres', 'mysql', 'redis', 'fenbu'], {
    ...rowOf((lock) => ({ lock, registry: 'static:' })),
    gate: { redis: ['a revoked login'] },
  }),
  ...onEngines('its separate ids', ['postgres', 'mysql'], {
    async open(ids, options) {
      const app = closing(await connect({ ids }, options))
      return { use: () => app.idSources.strict(uniqueName()).take() }
    },
  }),
}
