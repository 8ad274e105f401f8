// Runs one parent for each request. Its children have one step each, which does no work.
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import pg from 'pg'

const [way, url] = process.argv.slice(2)
const { runParent, close } = await { fenbu, dbos }[way]()

process.on('message', async ({ children }) => {
  const inputs = [...Array(children).keys()]
  const startedMs = performance.now()
  const results = await runParent(inputs)
  const ms = performance.now() - startedMs

  assert.deepEqual(results, inputs)
  process.send({ ms })
})
process.on('disconnect', () => close())
process.send({})

async function fenbu() {
  const { openWorkflows } = await import('fenbu/workflow')
  const pool = new pg.Pool({ connectionString: url })
  const workflows = await openWorkflows(pool)
  const child = workflows.define('child', (flow, input) => flow.step('echo', () => input))
  const parent = workflows.define('parent', async (flow, inputs) =>
    (await flow.all('echo', child, inputs)).map(({ result }) => result),
  )
  return {
    async runParent(inputs) {
      const id = randomUUID()
      await parent.start(id, inputs)
      return parent.result(id)
    },
    close: () => workflows.close().then(() => pool.end()),
  }
}

async function dbos() {
  const { DBOS } = await import('@dbos-inc/dbos-sdk')
  DBOS.setConfig({ name: 'bench', systemDatabaseUrl: url, logLevel: 'error', runAdminServer: false })
  const child = DBOS.registerWorkflow((input) => DBOS.runStep(async () => input, { name: 'echo' }), {
    name: 'child',
  })
  const runParent = DBOS.registerWorkflow(
    async (inputs) => {
      const handles = []
      for (const input of inputs) handles.push(await DBOS.startWorkflow(child)(input))
      const results = []
      for (const handle of handles) results.push(await handle.getResult())
      return results
    },
    { name: 'parent' },
  )
  await DBOS.launch()
  return { runParent, close: () => DBOS.shutdown() }
}
