import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { connect, openInbox, openOutbox } from '../../src/transaction/index.ts'
import { openDecisionLog } from '../../src/transaction/log/open.ts'
import { startRealPgBouncer } from '../interop/real-pgbouncer.ts'
import { poolOf, sharedBankServer } from './bank.ts'
import { execute, openTrade } from './services-contract.ts'
import { inRequest, startSdk } from './tracing.ts'

const LONG = { timeoutMs: 600_000, commitTimeoutMs: 600_000, lockTimeoutMs: 600_000, leaseMs: 600_000 }
const ADD = 'update account set balance = balance + 1'

async function closing(opening) {
  const opened = await opening
  onTestFinished(() => opened.close())
  return opened
}

/** A bank whose service logs in as an ordinary role. The tenant's role has privileges on the accounts only. */
async function openBank() {
  const bank = await (await sharedBankServer()).open()
  const [service, tenant] = ['service', 'tenant'].map((name) => `${name}_${randomUUID().slice(0, 8)}`)
  await bank.left.query(`create role ${tenant}; create role ${service} login in role ${tenant}`)
  for (const pool of [bank.left, bank.right])
    await pool.query(`grant all on schema public to ${service}; grant all on account to ${tenant}`)
  const urlOf = (side, login = service) => bank.urls[side].replace('postgres@', `${login}@`)
  const asTenant = async (tx, pool, setRole = `set local role ${tenant}`) => {
    await execute(tx, pool, setRole)
    await execute(tx, pool, ADD)
  }
  return {
    ...bank,
    admin: bank,
    service,
    tenant,
    urlOf,
    asTenant,
    left: poolOf(urlOf('left')),
    right: poolOf(urlOf('right')),
  }
}

async function openService(options = () => ({})) {
  const bank = await openBank()
  const { left, right, urlOf } = bank
  const transactions = await closing(
    connect({ log: urlOf('left'), databases: { left, right }, ...LONG, ...options(bank) }),
  )
  return { ...bank, transactions }
}

describe('a request that switches to the role of its tenant', () => {
  it.each([
    ['SET LOCAL ROLE', (role) => `set local role ${role}`],
    ['SET ROLE', (role) => `set role ${role}`],
    ['a stored function', (role) => `select act_as('${role}')`],
  ])('commits in two databases: %s', async (_, setRole) => {
    const { transactions, left, right, service, tenant, asTenant, balances, prepared } = await openService()
    for (const pool of [left, right])
      await pool.query(
        `create function act_as(text) returns text language sql as $$ select set_config('role', $1, true) $$`,
      )
    // From its second branch on, a connection uses prepared statements.
    for (let round = 0; round < 3; round++)
      await transactions.run((tx) =>
        Promise.all([left, right].map((pool) => asTenant(tx, pool, setRole(tenant)))),
      )

    await expect.poll(prepared).toBe(0)
    expect([await balances(), transactions.problems]).toEqual([[103, 103], []])
    const { rows } = await left.query(`select current_user, current_setting('role') as setting`)
    expect(rows).toEqual([{ current_user: service, setting: 'none' }])
  })

  it.each(['a prepared branch', 'a pivot'])(
    'runs the deferred triggers of %s as the tenant',
    async (kind) => {
      const { transactions, admin, left, right, tenant, asTenant } = await openService()
      await admin.left.query(`create table audit (role text); grant all on audit to public;
      create function audit() returns trigger language plpgsql as 'begin insert into audit values (current_user); return null; end';
      create constraint trigger audit after update on account deferrable initially deferred for each row execute function audit()`)
      const confirmed = []
      const step = transactions.step('charge', {
        action: async () => {},
        confirm: async () =>
          void confirmed.push((await admin.left.query('select decision from fenbu_saga')).rows),
        cancel: async () => {},
      })
      await transactions.pivotsOpened
      await transactions.run(async (tx) => {
        await asTenant(tx, left)
        await (kind === 'a pivot' ? tx.call(step, null) : asTenant(tx, right))
      })

      const audited = async () => (await admin.left.query('table audit')).rows
      await expect.poll(audited).toHaveLength(1)
      expect(await audited()).toEqual([{ role: tenant }])
      // A saga that its pivot has decided has no decision in the log.
      await expect.poll(() => confirmed).toEqual(kind === 'a pivot' ? [[{ decision: null }]] : [])
    },
  )

  it('publishes, keeps its key, and stays the tenant in between', async () => {
    const published = []
    const topic = { name: 'added', ordered: true, publish: async (event) => void published.push(event) }
    const { transactions, left, tenant, asTenant, balances } = await openService(({ left }) => ({
      keys: { database: left },
      service: 'shop',
      topics: [topic],
    }))
    const request = () =>
      transactions.run({ key: 'once' }, async (tx) => {
        await asTenant(tx, left)
        await Promise.all([tx.publish(topic, 1, { key: 'first' }), tx.publish(topic, 2, { key: 'second' })])
        return (await (await tx.use(left)).query('select current_user')).rows[0].current_user
      })

    expect([await request(), await request(), await balances()]).toEqual([tenant, tenant, [101, 100]])
    await expect.poll(() => published.toSorted()).toEqual([1, 2])
  })

  it('sends nothing more of a publish that is in flight when the function fails', async () => {
    const topic = { name: 'added', publish: async () => {} }
    const { transactions, left, asTenant } = await openService(() => ({ service: 'shop', topics: [topic] }))
    let publishing: Promise<unknown>
    const failed = transactions.run(async (tx) => {
      await asTenant(tx, left)
      publishing = tx.publish(topic, 1).catch(({ code }) => code)
      await new Promise(process.nextTick)
      throw new Error('regret')
    })

    await expect(failed).rejects.toThrow('regret')
    expect(await publishing).toBe('TX_OVER')
  })

  it('handles a message once, and runs and compensates a guarded step', async () => {
    const { transactions, right, asTenant, balances } = await openService()
    const handler = transactions.idempotent('adder', right, (_, tx) => asTenant(tx, right))
    for (let delivery = 0; delivery < 2; delivery++) await handler({}, { messageId: 'only' })
    expect(await balances()).toEqual([100, 101])

    const guarded = transactions.guarded(right, (tx) => asTenant(tx, right))
    const step = transactions.step('add', { action: guarded, cancel: guarded })
    const regretted = transactions.run((tx) =>
      tx.call(step, null).then(() => Promise.reject(new Error('regret'))),
    )
    await expect(regretted).rejects.toThrow('regret')
    await expect.poll(balances).toEqual([100, 103])
  })

  it('commits the branch of a remote service', async () => {
    const { right, tenant, balances, prepared } = await openBank()
    const { buy, hooks } = await openTrade(right)
    hooks.within = (tx) => execute(tx, right, `set local role ${tenant}`)
    await buy()
    expect([await balances(), await prepared()]).toEqual([[100, 90], 0])
  })

  it('publishes within a trace with privileges on fenbu_event alone, which it gets after the start', async () => {
    const { left, tenant } = await openBank()
    const published = []
    const topic = {
      name: 'added',
      publish: async (_, { headers }) => void published.push(headers.traceparent),
    }
    startSdk()
    const outbox = await closing(openOutbox(left, { service: 'shop', topics: [topic] }))
    await left.query(`grant insert on fenbu_event to ${tenant}`)

    const client = await left.connect()
    onTestFinished(() => client.release(true))
    await client.query(`begin; set local role ${tenant}`)
    const traceId = await inRequest(() => outbox.publish(client, topic, 1))
    await client.query('commit')

    await expect.poll(() => published).toEqual([expect.stringContaining(traceId)])
  })

  it('makes an inbox handler fail with a remedy that works', async () => {
    const { left, tenant, balances } = await openBank()
    const inbox = await closing(openInbox(left))
    const deliver = (last) =>
      inbox.idempotent('adder', (_, tx) => tx.query(`set local role ${tenant}; ${ADD}; ${last}`))(
        {},
        { messageId: 'only' },
      )

    const error = await deliver('').catch((thrown) => thrown)
    expect(error).toBeInstanceOf(pg.DatabaseError)
    expect(error).toMatchObject({ code: '42501', stack: expect.stringContaining(error.message) })
    await deliver(/send "(.*?)"/.exec(error.message)[1])
    expect(await balances()).toEqual([101, 100])
  })

  it('needs privileges for openOutbox and openInbox, and changes nothing without them', async () => {
    const { left, tenant, balances } = await openBank()
    const topic = { name: 'added', ordered: true, publish: async () => {} }
    const [inbox, outbox] = [
      await closing(openInbox(left)),
      await closing(openOutbox(left, { service: 'shop', topics: [topic] })),
    ]
    const handler = inbox.idempotent('adder', async (_, tx) => {
      await tx.query(`set local role ${tenant}; ${ADD}`)
      await outbox.publish(tx, topic, 1, { key: 'first' })
    })
    const deliver = () => handler({}, { messageId: 'only' })

    await expect(deliver()).rejects.toThrow('permission denied for table fenbu_event')
    await left.query(`grant insert on fenbu_event to ${tenant};
      grant select, insert, update on fenbu_event_key to ${tenant}`)
    await expect(deliver()).rejects.toThrow('permission denied for table fenbu_barrier')
    expect(await balances()).toEqual([100, 100])

    await left.query(`grant select, delete on fenbu_barrier to ${tenant}`)
    await deliver().then(deliver)
    expect(await balances()).toEqual([101, 100])
  })
})

it('keeps constraints deferred within the deferred triggers of a branch that has not switched roles', async () => {
  const { transactions, admin, left, right, tenant, asTenant, balances } = await openService()
  await admin.left.query(`create table entry (id int primary key);
    create table line (entry int references entry deferrable initially deferred);
    grant all on entry, line to public;
    create function book() returns trigger language plpgsql as 'begin insert into line values (1); insert into entry values (1) on conflict do nothing; return null; end';
    create constraint trigger book after update on account deferrable initially deferred for each row execute function book()`)

  await transactions.run((tx) => Promise.all([left, right].map((pool) => execute(tx, pool, ADD))))
  await admin.left.query('truncate entry, line')
  await transactions.run(async (tx) => {
    await asTenant(tx, left, `set local role ${tenant}; reset role`)
    await execute(tx, right, ADD)
  })

  await expect.poll(balances).toEqual([102, 102])
})

describe('a branch that an earlier login has prepared', () => {
  /** Leaves the branch of a dead process that had logged in as `former`. */
  async function leaveBranch() {
    const bank = await openBank()
    const former = `Former ${randomUUID().slice(0, 8)}`
    const log = await openDecisionLog(bank.urlOf('left'), ['right'], LONG.leaseMs)
    const lease = await log.acquire()
    await lease.release(false).finally(() => log.close())
    await bank.admin.right.query(`create role "${former}" in role ${bank.tenant}`)
    await bank.admin.right.query(
      `begin; set local role "${former}"; ${ADD}; prepare transaction 'fenbu:${lease.name}/1/1:right'`,
    )
    const recover = (right) =>
      closing(connect({ log: bank.urlOf('left'), databases: { right }, leaseMs: 1_000 }))
    return { ...bank, recover, grant: `grant "${former}" to ${bank.service}` }
  }

  it('is reported with the role that is needed, and recovered once that is granted', async () => {
    const { recover, urlOf, admin, service, grant, prepared, balances } = await leaveBranch()
    const right = new pg.Pool({ connectionString: urlOf('right'), max: 1 })
    onTestFinished(() => right.end())
    const transactions = await recover(right)
    await expect.poll(() => transactions.problems.join()).toContain(`run "${grant}"`)

    await admin.right.query(grant)
    await expect.poll(prepared).toBe(0)
    expect((await right.query('select current_user')).rows).toEqual([{ current_user: service }])
    await expect.poll(() => transactions.problems).toEqual([])
    expect(await balances()).toEqual([100, 100])
  })

  it('is left to a direct connection behind PgBouncer, where the role would reach other clients', async () => {
    const { recover, urlOf, admin, grant, prepared } = await leaveBranch()
    await admin.right.query(grant)
    const pooler = await startRealPgBouncer(urlOf('right'))
    onTestFinished(() => pooler.stop())
    const pooled = await recover(poolOf(pooler.url))
    await expect.poll(() => pooled.problems.join()).toMatch('does not switch roles behind a pooler')

    await pooled.close()
    await recover(poolOf(urlOf('right')))
    await expect.poll(prepared).toBe(0)
  })
})
