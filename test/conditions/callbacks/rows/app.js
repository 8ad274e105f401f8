import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { useLogger } from 'fenbu'
import { mockService } from 'fenbu/testing'
import { defer, forEach } from '../../cell.js'
import { openApp } from '../../setups/app.js'
import { serve } from '../../setups/rpc.js'
import { awaited, decline, listener, plain } from '../kinds.js'

const SOURCES = {
  throws: '() => { throw new Error("no", { cause: "the reason" }) }',
  rejects: 'async () => { throw new Error("no", { cause: "the reason" }) }',
}

function shutDownWith(hook, source) {
  const program = `import { connect } from 'fenbu'
    const app = await connect({ registry: 'static:' })
    app.closeOnSignal({ ${hook}: ${source} })
    process.emit('SIGTERM', 'SIGTERM')`
  const { status, stderr } = spawnSync(process.execPath, ['--input-type=module', '--eval', program], {
    cwd: import.meta.dirname,
    encoding: 'utf8',
  })
  return [status, stderr]
}

export const rows = {
  logger: listener(
    ['platform Logger.info', 'platform Logger.warn', 'platform Logger.error'],
    'the logger',
    async (fn) => {
      defer(useLogger({ info: fn, warn: fn, error: fn }))
      const { dial } = await serve({ run: decline })
      return () =>
        dial()
          .run()
          .catch(({ code }) => code)
    },
  ),
  addMetrics: plain(
    ['app App.addMetrics(source)'],
    'metric source',
    () => [],
    async (fn) => {
      const app = await openApp()
      app.addMetrics(fn)
      return () => void app.metrics()
    },
  ),
  ...forEach(['onDrain', 'onClosed'], (hook) => ({
    [hook]: {
      covers: [`app CloseOnSignalOptions.${hook}`],
      conditions: Object.keys(SOURCES),
      check(condition) {
        assert.deepEqual(shutDownWith(hook, '() => {}'), [0, ''], 'control')
        assert.deepEqual(shutDownWith(hook, SOURCES[condition]), [
          1,
          'fenbu: the shutdown failed: Error: no; caused by the reason\n',
        ])
      },
    },
  })),
  mockService: awaited([], (run) => mockService({ run }).run),
}
