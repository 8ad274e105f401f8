// Places the orders of one variant: one local transaction takes the stock, and another writes the order.
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { importFrom } from '../../test/release/released-build.js'
import { answerRounds } from '../transaction/turns.js'

/** Interval at which the variant by hand deletes its finished sagas, in ms, as fenbu does. */
const FORGET_MS = 100

const { way, url, items, connections, baseline } = JSON.parse(process.argv[2])
const pools = [1, 2, 3].map(
  () => new pg.Pool({ connectionString: url, max: connections, idleTimeoutMillis: 0 }),
)
const [orders, stock, log] = pools
const { place, close } = await {
  fenbu,
  byHand,
  dbos,
  plain,
  workflowSteps,
  baselineWorkflowSteps,
  workflowTransactions,
}[way]()

let placed = 0
answerRounds(
  () => place({ id: randomUUID(), item: placed++ % items }),
  async () => {
    await close?.()
    await Promise.all(pools.map((pool) => pool.end()))
  },
)

async function take(client, { id, item }) {
  await client.query('update shelf set remaining = remaining - 1 where item = $1 and remaining > 0', [item])
  await client.query('insert into taken values ($1, $2)', [id, item])
}

async function write(client, { id, item }) {
  await client.query('insert into placed values ($1, $2)', [id, item])
}

async function commit(pool, work) {
  const client = await pool.connect()
  await client.query('begin')
  await work(client)
  await client.query('commit')
  client.release()
}

function plain() {
  return {
    async place(line) {
      await commit(stock, (client) => take(client, line))
      await commit(orders, (client) => write(client, line))
    },
  }
}

async function fenbu() {
  const { connect } = await import('fenbu/transaction')
  const transactions = await connect({ log: url, databases: { orders, stock } })
  const step = transactions.step('take', {
    action: transactions.guarded(stock, async (tx, line) => take(await tx.use(stock), line)),
    cancel: async () => {},
  })
  return {
    place: (line) =>
      transactions.run(async (tx) => {
        await tx.call(step, line)
        await write(await tx.use(orders), line)
      }),
    close: () => transactions.close(),
  }
}

/** Its runs have a database of their own, so that neither build reads or changes the table of the other. */
async function baselineWorkflowSteps() {
  await log.query('create database baseline')
  const module = importFrom(baseline, 'fenbu/workflow')
  return workflow(twoSteps, module, new URL('/baseline', url).href)
}

function workflowSteps() {
  return workflow(twoSteps)
}

async function twoSteps(flow, line) {
  await flow.step('take', () => commit(stock, (client) => take(client, line)))
  await flow.step('write', () => commit(orders, (client) => write(client, line)))
}

function workflowTransactions() {
  return workflow(async (flow, line) => {
    await flow.transaction('take', (tx) => take(tx, line))
    await flow.transaction('write', (tx) => write(tx, line))
  })
}

/** As in DBOS, the runs have a pool of their own, with the driver's default size. */
async function workflow(run, module = import('fenbu/workflow'), runsUrl = url) {
  const { openWorkflows } = await module
  pools.push(new pg.Pool({ connectionString: runsUrl }))
  const workflows = await openWorkflows(pools.at(-1))
  const order = workflows.define(way, run)
  return {
    async place(line) {
      await order.start(line.id, line)
      await order.result(line.id)
    },
    close: () => workflows.close(),
  }
}

async function dbos() {
  const { DBOS } = await import('@dbos-inc/dbos-sdk')
  DBOS.setConfig({ name: 'bench', systemDatabaseUrl: url, logLevel: 'error', runAdminServer: false })
  const place = DBOS.registerWorkflow(
    async (line) => {
      await DBOS.runStep(() => commit(stock, (client) => take(client, line)), { name: 'take' })
      await DBOS.runStep(() => commit(orders, (client) => write(client, line)), { name: 'write' })
    },
    { name: 'order' },
  )
  await DBOS.launch()
  return { place, close: () => DBOS.shutdown() }
}

/** The writes of fenbu's protocol as prepared statements, without timeouts, checks or recovery. */
function byHand() {
  const logStep = groupCommit((gids) =>
    log.query({ name: 'log', text: `insert into saga select unnest($1::text[]), 'take'`, values: [gids] }),
  )
  const text = `insert into barrier values ($1, $2, 'action') on conflict do nothing`
  const passBarrier = (client, gid, branch) => client.query({ name: 'barrier', text, values: [gid, branch] })
  const finished = []
  const forget = () =>
    finished.length > 0 && log.query('delete from saga where gid = any($1)', [finished.splice(0)])
  const forgetting = setInterval(forget, FORGET_MS)
  return {
    async place(line) {
      await logStep(line.id)
      await commit(stock, (client) => passBarrier(client, line.id, '1').then(() => take(client, line)))
      await commit(orders, (client) => write(client, line).then(() => passBarrier(client, line.id, '0')))
      finished.push(line.id)
    },
    close: () => clearInterval(forgetting),
  }
}

/** The items that arrive during a write share the next one. */
function groupCommit(writeAll) {
  const waiting = []
  let isWriting = false
  const drain = async () => {
    for (isWriting = true; waiting.length > 0; ) {
      const batch = waiting.splice(0)
      await writeAll(batch.map(({ item }) => item))
      for (const { resolve } of batch) resolve()
    }
    isWriting = false
  }
  return (item) =>
    new Promise((resolve) => {
      waiting.push({ item, resolve })
      if (!isWriting) void drain()
    })
}
