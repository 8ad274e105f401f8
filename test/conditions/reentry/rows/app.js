import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { connect } from 'fenbu'
import { rows as callbacks } from '../../callbacks/rows/app.js'
import { closing, forEach, uniqueName } from '../../cell.js'
import { rows as handles } from '../../closing/rows/app.js'
import { openApp } from '../../setups/app.js'
import { assertAcknowledged, brokerUrl } from '../../setups/mq.js'
import { openPool, sqliteUrl } from '../../setups/sql.js'
import { fromCallbacks, fromClosing } from '../borrowed.js'
import { owned } from '../owners.js'

const drains = ['app.close', 'app.drain']

export const rows = {
  ...fromCallbacks(callbacks),
  ...fromClosing(handles),
  'a message handler': owned({
    drains,
    async open(callback, drainTimeoutMs) {
      const app = closing(await connect({ mq: await brokerUrl() }, { drainTimeoutMs }))
      const name = uniqueName()
      await app.queue(name).consume(callback)
      return { app, trigger: () => app.queue(name).send(1), verify: () => assertAcknowledged(name, app) }
    },
  }),
  ...forEach(['its own', 'another'], (caller) => ({
    [`a method that ${caller} application calls`]: owned({
      drains,
      calls: ['trigger', 'service.close'],
      async open(run, drainTimeoutMs) {
        const name = uniqueName()
        const app = await openApp({ drainTimeoutMs })
        const service = await app.provide(name, { run })
        const consumer = caller === 'another' ? await openApp() : app
        return { app, service, trigger: () => consumer.service(name, { timeoutMs: 100_000 }).run() }
      },
    }),
  })),
  'a leader': owned({
    drains: ['app.close'],
    calls: ['app.drain'],
    async open(work, drainTimeoutMs) {
      const app = await openApp({ drainTimeoutMs })
      const trigger = () =>
        app.locks.lead(uniqueName(), work).catch(({ code }) => assert.equal(code, 'LOCK_CLOSED'))
      return { app, trigger }
    },
  }),
  'a transaction': owned({
    drains,
    needs: ['postgres'],
    async open(work, drainTimeoutMs) {
      const db = await openPool('postgres')
      const app = await openApp({ drainTimeoutMs, transactions: { log: sqliteUrl(), databases: { db } } })
      closing(app.transactions)
      return { app, trigger: () => app.transaction((tx) => tx.use(db).then(work)) }
    },
  }),
  ...forEach(['onDrain', 'onClosed'], (hook) => ({
    [hook]: {
      covers: [`app CloseOnSignalOptions.${hook}`],
      cells: {
        'awaits app.close'() {
          const program = `import { connect } from 'fenbu'
            const app = await connect({ registry: 'static:' })
            app.closeOnSignal({ ${hook}: () => app.close().then(() => console.log('closed')) })
            process.emit('SIGTERM', 'SIGTERM')`
          const options = { cwd: import.meta.dirname, encoding: 'utf8' }
          assert.equal(
            execFileSync(process.execPath, ['--input-type=module', '--eval', program], options),
            'closed\n',
          )
        },
      },
    },
  })),
}
