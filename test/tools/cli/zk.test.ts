import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { createInterface } from 'node:readline'
import { expect, it, onTestFinished } from 'vitest'
import { connect } from '../../../src/coordination/index.ts'
import { CLI } from '../../built-package.ts'
import { startEmbedded } from '../../coordination/embedded-engine.ts'
import { EXIT } from './command-line.ts'
import { describeZkVerbs } from './zk-verbs.ts'

describeZkVerbs('fenbu', () => startEmbedded())

it('fenbu zk watch exits quietly when its stdout is closed', async () => {
  const engine = await startEmbedded()
  const client = connect(engine.url)
  const args = [CLI, 'zk', 'watch', '/', '--recursive', '--url', engine.url]
  const child = spawn(process.execPath, args)
  onTestFinished(async () => {
    child.kill('SIGKILL')
    await client.close()
    await engine.stop()
  })
  const closed = once(child, 'close')
  const said = createInterface({ input: child.stderr })
  expect(await once(said, 'line')).toEqual(['watching /; press Ctrl-C to stop'])
  child.stdout.destroy()
  await client.create('/a', new Uint8Array())
  expect(await closed).toEqual([EXIT.OK, null])
})
