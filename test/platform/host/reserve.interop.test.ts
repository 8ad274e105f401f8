import { expect, it, vi } from 'vitest'
import {
  claimDescriptors,
  hasFreeDescriptor,
  peerSocketsMax,
} from '../../../src/platform/host/listening/descriptors.ts'
import { logged } from '../../server/logged.ts'
import { echo, echoProtocol, frameOf } from './echo.ts'
import { openClient, openListener, Recorder, rawPeer, untilEnded, WAITING } from './support.ts'

const RESERVE = 64
const [MEMBER, CLIENT] = [frameOf('m'), frameOf('cc')]
const serviceOf = (frame) => ({
  protocol: echoProtocol,
  recognises: (bytes) => (bytes.length < 4 ? undefined : bytes[3] === frame[3]),
  accept: echo,
})

async function fullListener() {
  const listener = await openListener({
    services: [{ ...serviceOf(MEMBER), acceptReserved: echo }, serviceOf(CLIENT)],
    maxConnections: 1,
    connection: { handshakeTimeoutMs: 600_000 },
  })
  const served = async (frame) => {
    const peer = await rawPeer(listener.address)
    peer.send(frame)
    await peer.until(frame.length)
    return peer
  }
  await served(CLIENT)
  return { listener, served }
}

it('a full listener serves members from its reserve, refuses clients, and logs the limit once', async () => {
  const records = logged('connections.limited')
  const { listener, served } = await fullListener()
  const client = await rawPeer(listener.address)
  client.send(CLIENT)
  await client.closed
  expect(client.receivedBytes).toBe(0)
  for (let n = 0; n < RESERVE; n++) await served(MEMBER)
  await (await rawPeer(listener.address)).closed
  await untilEnded(listener, 'HOST_TOO_MANY_CONNECTIONS', 2)
  expect(records).toMatchObject([{ port: listener.address.port, limit: '1 connections' }])
})

it.skipIf(process.platform !== 'linux')(
  'silent sockets in the reserve displace only each other, and stay bounded',
  async () => {
    const { listener, served } = await fullListener()
    const member = await served(MEMBER)
    const slowMember = await rawPeer(listener.address)
    const silent = []
    for (let n = 0; n < 2 * RESERVE; n++)
      silent.push(await rawPeer(listener.address, { localAddress: '127.0.0.2' }))
    await Promise.all(silent.slice(0, RESERVE + 2).map(({ closed }) => closed))
    await vi.waitFor(() => expect(listener.statistics.open).toBe(1 + RESERVE), WAITING)
    await served(MEMBER)
    for (const peer of [member, slowMember]) peer.send(MEMBER)
    await Promise.all([member.until(2 * MEMBER.length), slowMember.until(MEMBER.length)])
  },
)

it.skipIf(!Number.isFinite(peerSocketsMax))('a dialled socket counts toward the descriptors', async () => {
  const listener = await openListener()
  // All but one are claimed, and released again before any socket can open or close.
  const releases = []
  for (let count = 2 ** 31; count >= 1; count /= 2) {
    const release = claimDescriptors(count)
    if (hasFreeDescriptor()) releases.push(release)
    else release()
  }
  const dialling = openClient(listener.address, new Recorder())
  const isFree = hasFreeDescriptor()
  for (const release of releases) release()
  await dialling
  expect(isFree).toBe(false)
})
