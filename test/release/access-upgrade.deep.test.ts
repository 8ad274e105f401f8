import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { expect, it, onTestFinished } from 'vitest'
import { freePort } from '../free-port.ts'
import { ALL, apiAt } from '../server/admin/api.ts'
import { publishAt, tenantDefinitions } from '../server/admin/topic-permissions.ts'
import { newBrokerCluster } from '../server/broker/cluster-broker.ts'
import { logged } from '../server/logged.ts'
import { buildRelease } from './released-build.js'
import { spawnServer } from './server-process.js'

const RELEASE = await buildRelease('d5e4cd65')
const SECRET = 'sixteen characters'
const OPS = { name: 'ops', password: 'ops', tags: ['administrator'], permissions: { '/': ALL } }

it('a cluster with a member of 0.3.0 deletes removed users, and enforces topic permissions once it is upgraded', async () => {
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-upgrade-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'secret'), SECRET)
  writeFileSync(join(folder, 'users'), JSON.stringify([OPS]))
  const cluster = await newBrokerCluster({ mq: { users: [OPS] }, cluster: { secret: SECRET } })
  onTestFinished(() => cluster.stop())
  function startReleased(member) {
    const server = spawnServer(RELEASE, [
      ...['--port', `${cluster.portOf(member)}`, '--data', join(cluster.folder, `${member}`)],
      ...['--cluster', cluster.addresses.join(), '--cluster-secret-file', join(folder, 'secret')],
      ...['--amqp-users', join(folder, 'users')],
    ])
    onTestFinished(() => server.stop('SIGKILL'))
    return server
  }
  const report = (member) => cluster.ask(member, { ask: 'report' })
  const leadOnRelease = () =>
    expect
      .poll(async () => {
        await cluster.ask(2, { ask: 'transfer', node: (await report(2)).nodeId })
        return (await report(2)).groups.find(({ name }) => name === 'mq')?.role
      })
      .toBe('leader')
  const api = apiAt(cluster.port, 'ops:ops')
  const definitions = tenantDefinitions()
  const ignored = [expect.stringContaining('can use every routing key')]
  const deleted = logged('users.deleted')

  const released = startReleased(2)
  await Promise.all([released.ready, cluster.startMember(0), cluster.startMember(1)])
  await leadOnRelease()
  expect((await api('POST definitions', definitions)).body.warnings).toEqual(ignored)
  await api('PUT users/shop', { password: 'old', tags: 'administrator' })
  for (const users of [[OPS, { ...OPS, name: 'shop' }], [OPS]])
    await cluster.servers[0].reloadUsers({ mq: { users } })

  await cluster.transferTo(1)
  await expect.poll(() => deleted).toMatchObject([{ user: 'shop' }])
  expect((await api('POST definitions', definitions)).body.warnings).toEqual(ignored)

  const vhosts = [{ name: '/', default_queue_type: 'quorum' }]
  expect((await api('POST definitions', { vhosts })).body.warnings).toEqual([
    expect.stringContaining('default queue types need every member'),
  ])

  // The member of 0.3.0 has applied all that the upgraded leader has logged.
  await leadOnRelease()
  expect((await apiAt(cluster.port, 'shop:old')('GET whoami')).status).toBe(401)
  expect(await publishAt(cluster.port, 'other.paid')).toBe('basic.ack')

  expect(await released.stop()).toBe(0)
  await cluster.startMember(2, { definitions })
  expect(await publishAt(cluster.port, 'other.paid')).toBe(403)

  cluster.addresses.push(`127.0.0.1:${await freePort()}`)
  startReleased(3).ready.catch(() => undefined)
  await expect.poll(() => report(3)).toBeDefined()
  await expect(cluster.ask(0, { ask: 'add', address: cluster.addresses[3] })).rejects.toThrow(
    'does not support topic-permissions',
  )
})
