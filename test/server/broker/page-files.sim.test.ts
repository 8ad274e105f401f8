import { describe, expect, it, onTestFinished, vi } from 'vitest'
import { seededRandom, VirtualProcess } from '../../../sim/simulator/index.ts'
import { type PageLocation, PageMemory } from '../../../src/server/broker/core/index.ts'
import { PageFiles } from '../../../src/server/broker/page-files.ts'
import { SimulatedServer } from './simulated-server.ts'

describe('page files', () => {
  async function open() {
    const machine = new SimulatedServer('page files', { capacityBytes: 2 ** 16 })
    const { world } = new VirtualProcess(machine.time, machine.disk, seededRandom('page files'))
    const files = await machine.until(PageFiles.open(world, 'pages', (error) => machine.failures.push(error)))
    const write = (id: number): Promise<PageLocation> =>
      new Promise((done) => files.write({ id, durable: true, heldBytes: 0 }, new Uint8Array(40_000), done))
    return { machine, files, write }
  }

  it('are read and deleted while a write waits for disk space, which frees that space', async () => {
    const { machine, files, write } = await open()
    const place = await machine.until(write(1))
    const full = new Promise((resolve) => {
      files.onShortage = resolve
    })
    const waiting = write(2)
    await machine.until(full)
    await machine.until(new Promise((done) => files.read(place, done)))
    files.free(place)
    await machine.until(waiting)
    expect(machine.failures).toEqual([])
  })

  it('do not keep a start waiting while the disk is full', async () => {
    const { machine, files, write } = await open()
    const written: number[] = []
    for (const id of [1, 2]) void write(id).then(() => written.push(id))
    await machine.until(files.caughtUp())
    expect(written).toEqual([1])
  })

  it('apply back-pressure to the replay of a log whose messages reach many queues', async () => {
    const server = new SimulatedServer('pace')
    server.snapshotAfterBytes = 2 ** 30
    await server.start()
    const channel = await server.until((await server.connect()).channel())
    await server.until(channel.call('confirm.select'))
    for (const queue of 'abcdefgh') {
      await server.until(channel.call('queue.declare', { queue, durable: true }))
      await server.until(channel.call('queue.bind', { queue, exchange: 'amq.fanout' }))
    }
    for (let n = 0; n < 40; n++) {
      channel.publish('amq.fanout', '', new Uint8Array(30_000))
      await server.until(channel.next('basic.ack'))
    }
    server.kill()
    let mostBytes = 0
    const { allocate } = PageMemory.prototype
    const spy = vi.spyOn(PageMemory.prototype, 'allocate')
    onTestFinished(() => spy.mockRestore())
    spy.mockImplementation(function (this: PageMemory, ...wanted) {
      mostBytes = Math.max(mostBytes, this.heldBytes)
      return allocate.apply(this, wanted)
    })
    await server.start()
    expect(mostBytes).toBeGreaterThan(0)
    expect(mostBytes, 'of nearly ten million').toBeLessThan(4_000_000)
  })

  it('do not reuse the number of a deleted file that a snapshot refers to', async () => {
    const { machine, files, write } = await open()
    files.adopt({ file: 1, at: 0, bytes: 100, crc: 0 })
    expect((await machine.until(write(1))).file).toBe(2)
  })

  it.each(['missing', 'truncated'])('fail the start if one that holds messages is %s', async (damage) => {
    const server = new SimulatedServer('damaged pages')
    await server.start()
    const channel = await server.until((await server.connect()).channel())
    await server.until(channel.call('confirm.select'))
    await server.until(channel.call('queue.declare', { queue: 'q', durable: true }))
    for (let n = 0; n < 40; n++) {
      channel.publish('', 'q', new Uint8Array(30_000))
      await server.until(channel.next('basic.ack'))
    }
    await server.until(new Promise<void>((resolve) => void server.time.after(1_000, resolve)))
    const { files } = server
    const path = `mq/pages/${(await server.until(files.list('mq/pages')))[0]}`
    if (damage === 'missing') await server.until(files.remove(path))
    else await server.until(files.open(path, 'write').then((file) => file.truncate(1_000)))
    server.kill()
    await expect(server.start()).rejects.toMatchObject({
      code: 'MQ_DATA_DAMAGED',
      message: expect.stringContaining(path),
    })
  })

  it('keep what queues share over power cuts, while one queue after the other is emptied', async () => {
    const server = new SimulatedServer('shared pages')
    const queues = ['a', 'b', 'c']
    const bodies = Array.from({ length: 24 }, (_, n) => `${n}`.padEnd(n % 3 === 0 ? 100 : 80_000))
    const start = async () => {
      await server.start()
      return server.until((await server.connect()).channel())
    }
    let channel = await start()
    await server.until(channel.call('confirm.select'))
    for (const queue of queues) {
      await server.until(channel.call('queue.declare', { queue, durable: true }))
      await server.until(channel.call('queue.bind', { queue, exchange: 'amq.fanout' }))
    }
    for (const body of bodies) {
      channel.publish('amq.fanout', '', body, { deliveryMode: 2 })
      await server.until(channel.next('basic.ack'))
    }
    for (const queue of queues) {
      server.powerCut()
      channel = await start()
      for (const body of bodies) expect((await server.until(channel.get(queue)))?.body).toBe(body)
      await server.until(channel.call('queue.delete', { queue }))
    }
    expect(server.failures).toEqual([])
    expect(Math.min(server.found.snapshots, server.found.pages)).toBeGreaterThan(0)
  })
})
