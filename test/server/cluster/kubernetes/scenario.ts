// The program that several-hosts.deep.test.ts runs in namespaces of its own. It injects the faults, requires every
// application to work during and after each, and prints the histories and the pods' logs as JSON.
import assert from 'node:assert/strict'
import { randomBytes, X509Certificate } from 'node:crypto'
import { once } from 'node:events'
import { connect as connectTls } from 'node:tls'
import { connect } from '../../../../src/index.ts'
import { firstSeed } from '../../../effort.ts'
import { Deployment, PASSWORD } from './deployment.ts'
import { documentedCommands } from './manifests.ts'
import type { Pod } from './pod.ts'
import { TIMEOUT_MS, until } from './until.ts'
import { Workload } from './workload.ts'

const SLOW_MEGABITS = 20
/** It occupies a slow link for several election timeouts. */
const LARGE_MESSAGE_BYTES = 4 * 2 ** 20

const deployment = new Deployment()
const { network, pods } = deployment

/** Each fault gets the leader of all groups and the two followers, and leaves the cluster whole. */
const FAULTS: Record<string, (workload: Workload, leader: Pod, followers: Pod[]) => Promise<void>> = {
  async 'the leader cannot send'(workload, leader, followers) {
    for (const follower of followers) network.cut(leader.name, follower.name)
    await outlastPartition(workload, leader)
  },

  async 'the leader cannot receive'(workload, leader, followers) {
    for (const follower of followers) network.cut(follower.name, leader.name)
    await outlastPartition(workload, leader)
  },

  async 'the leader cannot send to one follower'(workload, leader, [follower]) {
    network.cut(leader.name, follower.name)
    await workload.progress()
    network.heal()
  },

  async "the leader's host vanishes"(workload, leader) {
    await leader.vanish()
    await workload.progress()
    await deployment.start(leader)
  },

  async 'the links are slow'(workload) {
    const app = await connectTo('fenbu', 'shop', { mq: { sendTimeoutMs: TIMEOUT_MS } })
    for (const pod of pods) network.limit(pod.name, SLOW_MEGABITS)
    await app.queue('large').send(randomBytes(LARGE_MESSAGE_BYTES / 2).toString('hex'))
    await workload.progress()
    await app.close()
    network.heal()
  },

  // The members that the update restarts must join those that have reloaded their secrets.
  async 'the secrets are replaced, and the pods updated'(workload) {
    await replaceSecrets()
    for (const pod of pods.toReversed()) {
      workload.noteFault()
      assert.equal(await deployment.delete(pod), 0, `the exit code of ${pod.name}`)
      await deployment.start(pod)
      await deployment.untilReady([pod])
    }
  },
}

try {
  await deployment.create()
  await startFirstTime()
  const workloads = []
  for (const [at, name] of Object.keys(FAULTS).entries())
    workloads.push(await runWithFault(name, pods[(firstSeed + at) % pods.length]))

  // The first read waits until the AP sets have converged, so that the lost volume has no write of its own.
  await readAgain(workloads)
  await replaceVolume(pods.at(-1)!)
  await readAgain(workloads)

  const result = {
    histories: Object.fromEntries(workloads.map(({ name, histories }) => [name, histories])),
    status: await clusterCommand('status'),
    log: pods.flatMap(({ log }) => log),
  }
  process.stdout.write(JSON.stringify(result), () => process.exit(0))
} catch (error) {
  for (const { name, log } of pods) console.error(`The log of ${name} ends:\n${log.slice(-25).join('\n')}`)
  throw error
}

/** The last pod is scheduled late. The others wait for it: they are alive, are not ready, and say why. */
async function startFirstTime(): Promise<void> {
  const [early, late] = [pods.slice(0, -1), pods.at(-1)!]
  await Promise.all(early.map((pod) => deployment.start(pod)))
  for (const pod of early) {
    await until(`${pod.name} names the missing member`, () => assert(pod.log.join().includes(late.host)))
    await until(`${pod.name} is not ready`, async () => assert.equal(await pod.probe('readinessProbe'), 503))
  }
  await untilAlive()

  await deployment.start(late)
  await deployment.untilReady()
}

/** Connects one application to each member through the balancer, so that the fault also hits one of them. */
async function runWithFault(name: string, leader: Pod): Promise<Workload> {
  const workload = new Workload(name, firstSeed)
  await deployment.lead(leader)
  for (const pod of pods)
    await deployment.balancer.onlyTo(pod.name, async () => {
      await workload.add(`client of ${pod.name}`, await connectTo('fenbu'))
    })
  await workload.holdLocks()

  console.error(`${Math.round(process.uptime())} s: ${name}; the leader is ${leader.name}`)
  workload.noteFault()
  const followers = pods.filter((pod) => pod !== leader)
  await FAULTS[name](workload, leader, followers)

  console.error(`${Math.round(process.uptime())} s: the fault has ended`)
  workload.noteFault()
  await deployment.untilReady()
  await workload.progress()
  await workload.stop()
  return workload
}

/** The isolated member must leave the Service, but Kubernetes must not restart it. */
async function outlastPartition(workload: Workload, isolated: Pod): Promise<void> {
  await until(`${isolated.name} is not ready`, async () =>
    assert.equal(await isolated.probe('readinessProbe'), 503),
  )
  await workload.progress()
  await untilAlive()
  network.heal()
}

/** Renews the certificate and adds a user. Each member must use both without a signal or a restart. */
async function replaceSecrets(): Promise<void> {
  await deployment.shell(documentedCommands('openssl').at(-1)!)
  await deployment.shell(documentedCommands('npx fenbu user add')[0].replace('shop', 'billing'))
  deployment.applySecrets()

  const { serialNumber } = new X509Certificate(deployment.read('tls.crt'))
  for (const { name, host } of pods) {
    await until(`${name} presents the new certificate`, async () => {
      const socket = connectTls({ host, port: 7430, ca: deployment.read('ca.crt') })
      await once(socket, 'secureConnect')
      const presented = socket.getPeerX509Certificate()!
      socket.destroy()
      assert.equal(presented.serialNumber, serialNumber)
    })
    await (await connectTo(host, 'billing')).close()
  }
}

/** A pod returns with an empty volume, and an operator runs the two commands that its log names. */
async function replaceVolume(pod: Pod): Promise<void> {
  await deployment.delete(pod)
  pod.createDataVolumes()
  await deployment.start(pod)

  const advice = await until(`${pod.name} says how to replace its member`, () => {
    const found = /fenbu cluster (remove \S+).*fenbu cluster (add \S+)/.exec(pod.log.join('\n'))
    assert(found)
    return found.slice(1)
  })
  await deployment.untilReady(pods.filter((other) => other !== pod))
  for (const request of advice) await until(`"${request}" succeeds`, () => clusterCommand(request))
  await deployment.untilReady()
}

async function readAgain(workloads: readonly Workload[]): Promise<void> {
  const members = await Promise.all(pods.map(({ host }) => connectTo(host)))
  for (const workload of workloads) await workload.readAgain(members)
  await Promise.all(members.map((member) => member.close()))
}

/** Runs the documented `fenbu cluster status` in the first pod, with `request` in place of `status`. */
function clusterCommand(request: string): Promise<string> {
  const [, command] = documentedCommands('kubectl exec fenbu-0 ')[0].split(' -- ')
  return pods[0].exec(command.replace('status', request).split(' '))
}

async function untilAlive(): Promise<void> {
  for (const pod of pods.filter(({ ip }) => ip !== ''))
    await until(`${pod.name} is alive`, async () => assert.equal(await pod.probe('livenessProbe'), 200))
}

function connectTo(host: string, user = 'shop', options = {}) {
  const tls = { ca: deployment.read('ca.crt') }
  return until(`${host} admits ${user}`, () =>
    connect(`fenbu://${user}:${PASSWORD}@${host}`, { tls, ...options }),
  )
}
