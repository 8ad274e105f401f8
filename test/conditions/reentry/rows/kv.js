import { rows as callbacks } from '../../callbacks/rows/kv.js'
import { uniqueName } from '../../cell.js'
import { rows as handles } from '../../closing/rows/kv.js'
import { openApp } from '../../setups/app.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { owned } from '../owners.js'

export const rows = {
  ...fromCallbacks(callbacks),
  ...fromClosing(handles),
  'the loop over a watch': owned({
    calls: ['put', 'sets.close', 'app.close'],
    async open(body) {
      const app = await openApp()
      const prices = app.kv(uniqueName(), { consistency: 'cp' })
      const changes = await prices.watch({ prefix: '' })
      const put = () => prices.put('a', 1)
      async function trigger() {
        await put()
        for await (const _ of changes) return await body()
      }
      return { app, sets: app.dataSets, put, trigger }
    },
  }),
}
