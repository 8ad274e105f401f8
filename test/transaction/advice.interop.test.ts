// A message advises a grant or a migration only if a privilege is missing.
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { describe, expect, it, onTestFinished } from 'vitest'
import { checkPrivilege } from '../../src/dal/sharding/resharding/move/engine.ts'
import { connect } from '../../src/transaction/index.ts'
import { sharedPostgres } from '../interop/shared-engines.ts'

function poolOf(url) {
  const pool = new pg.Pool({ connectionString: url })
  onTestFinished(() => pool.end())
  return pool
}

const usable = async () => (await sharedPostgres()).url

async function withoutPrivileges() {
  const url = await usable()
  const username = `clerk_${randomUUID().slice(0, 8)}`
  await poolOf(url).query(`create role ${username} login`)
  return Object.assign(new URL(url), { username }).href
}

async function withFullDisk() {
  const url = await usable()
  await poolOf(url).query(`create function refuse() returns event_trigger language plpgsql
    as $$ begin raise disk_full using message = 'the disk is full'; end $$;
    create event trigger refuse on ddl_command_start execute function refuse()`)
  return url
}

describe.each([
  {
    object: 'the schema',
    code: 'TX_UNAVAILABLE',
    advice: 'run fenbu schema migrate',
    optionsFor: async (url) => ({ log: await usable(), databases: { left: poolOf(url) }, schema: 'shop' }),
  },
  {
    object: 'the table of commit markers',
    code: 'TX_PREPARE_DISABLED',
    advice: 'connect once with a role',
    async optionsFor(url) {
      const log = await usable()
      return { log, databases: { left: poolOf(log), right: poolOf(url) } }
    },
  },
  {
    object: 'the decision log',
    code: 'ENGINE_TABLE_MISSING',
    otherCode: 'ENGINE_REFUSED',
    advice: 'run: fenbu schema migrate URL --for log',
    optionsFor: async (log) => ({ log, databases: { left: poolOf(await usable()) } }),
  },
])('connect that cannot create $object', ({ code, otherCode = code, advice, optionsFor }) => {
  const failureOn = async (url) => connect(await optionsFor(url)).catch((error) => error)

  it('gives advice for a missing privilege', async () => {
    const error = await failureOn(await withoutPrivileges())
    expect(error).toMatchObject({ code, message: expect.stringContaining(advice) })
  })

  it('names any other cause without that advice', async () => {
    const error = await failureOn(await withFullDisk())
    expect(error).toMatchObject({ code: otherCode, message: expect.stringContaining('the disk is full') })
    expect(error.message).not.toMatch(/role|grant|migrate/)
  })
})

it.each([
  [1142, "CREATE command denied to user 'clerk'", true],
  [1227, 'Access denied; you need (at least one of) the PROCESS privilege(s) for this operation', true],
  [1419, 'You do not have the SUPER privilege and binary logging is enabled', true],
  [1290, 'The MySQL server is running with the --read-only option', false],
  [1205, 'Lock wait timeout exceeded', false],
])('a rebalance that gets the error %i (%s) advises a grant: %s', async (errno, message, isAdvised) => {
  const refuse = () => Promise.reject(Object.assign(new Error(message), { errno, sqlState: 'HY000' }))
  await expect(checkPrivilege({ label: 'ds0' }, 'move', 'grant it', refuse)).rejects.toMatchObject({
    code: 'DAL_REBALANCE_FAILED',
    message: `the user of ds0 cannot move: Error: ${message}${isAdvised ? '; grant it' : ''}`,
  })
})
