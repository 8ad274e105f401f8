import { below, chance, pick } from '../../../../sim/simulator/index.ts'
import { SECTOR_BYTES } from '../../../../sim/simulator/virtual-file.ts'
import type { Random } from '../../../../src/platform/base/index.ts'
import type { FaultyDiskNode } from './faulty-disk-node.ts'
import type { VirtualCluster } from './virtual-cluster.ts'

interface Scene {
  readonly cluster: VirtualCluster<FaultyDiskNode>
  readonly node: FaultyDiskNode
  readonly random: Random
  /** What has really happened, not what was intended. */
  readonly seen: Set<string>
}

export type DiskFaultInjector = (scene: Scene) => Promise<void>

/** Time for which a fault waits for a matching disk operation. */
const AMBUSH_MS = 300
/** Time in which the log writes a sync marker. Before that, damage to its last batch counts as a torn write (ADR 0002). */
const MARK_MS = 30

/** Faults that keep all acknowledged data, and may therefore hit any number of servers. */
export const RECOVERABLE_FAULTS: readonly DiskFaultInjector[] = [
  tornWrite,
  tornWrite,
  (scene) => failure(scene, 'datasync'),
  (scene) => failure(scene, 'write'),
  (scene) => {
    // Most is read at the start.
    scene.node.kill(false)
    scene.node.start()
    return failure(scene, 'read')
  },
]

/** Faults that destroy acknowledged data. */
export const CORRUPTIONS: readonly DiskFaultInjector[] = [bitRot, badSector, misdirectedWrite]

/** The power goes between a large write to the log and its sync. */
async function tornWrite(scene: Scene): Promise<void> {
  const { cluster, node, seen } = scene
  let before: Uint8Array | undefined
  await ambush(scene, (operation, path) => {
    if (!path.endsWith('.wal')) return undefined
    if (operation === 'write') before = node.disk.contents(path)
    if (operation !== 'datasync' || !before) return undefined
    const meant = node.disk.contents(path)!
    const written = differingSectors(before, meant)
    if (written.length < 4) return undefined
    cluster.time.after(0, () => {
      node.kill(true)
      const lost = differingSectors(meant, node.disk.contents(path)!).filter((at) => written.includes(at))
      const kept = written.filter((at) => !lost.includes(at))
      if (lost.length > 0) seen.add(kept.length > 0 ? 'torn tail' : 'lost write')
      if (Math.max(...kept) > Math.min(...lost)) seen.add('reordered sectors')
    })
    return 'none'
  })
}

function failure(scene: Scene, failing: 'datasync' | 'write' | 'read'): Promise<void> {
  let spared = below(scene.random, 8)
  return ambush(scene, (operation, path) => {
    if (operation !== failing || spared-- > 0) return undefined
    scene.node.failing.add(path)
    scene.seen.add(`failed ${failing}`)
    return 'error'
  })
}

function misdirectedWrite(scene: Scene): Promise<void> {
  const { node, random, seen } = scene
  return ambush(scene, (operation, path) => {
    if (operation !== 'write' || !path.endsWith('.wal')) return undefined
    node.disk.misdirectNext(path, pick(random, [-8, -1, 1, 8]) * SECTOR_BYTES)
    node.damaged.add(path)
    seen.add('misdirected write')
    return 'none'
  })
}

/** Call it while the server is down, because a running one soon writes another snapshot. */
export function rotSnapshot({ node, random }: Scene): void {
  const [path, bytes] = [...node.copyOfDisk()].findLast(([name]) => name.endsWith('.snapshot')) ?? []
  if (!path || !bytes) return
  node.disk.flipBit(path, below(random, bytes.length))
  node.damaged.add(path)
}

function bitRot(scene: Scene): Promise<void> {
  return decay(scene, 'bit rot', (path, offset) => scene.node.disk.flipBit(path, offset))
}

function badSector(scene: Scene): Promise<void> {
  return decay(scene, 'bad sector', (path, offset) => {
    scene.node.disk.spoil(path, offset)
    scene.node.failing.add(path)
  })
}

/** Somewhere in what is written of the log or of the newest snapshot. */
async function decay(
  { cluster, node, random, seen }: Scene,
  what: string,
  damage: (path: string, offset: number) => void,
): Promise<void> {
  if (!node.map) return
  const files = [...node.copyOfDisk()]
  const snapshot = files.findLast(([path]) => path.endsWith('.snapshot'))
  const segments = files.filter(([path]) => path.endsWith('.wal'))
  const [path, bytes] = snapshot && chance(random, 0.5) ? snapshot : pick(random, segments)
  damage(path, below(random, bytes.findLastIndex((byte) => byte !== 0) + 1))
  node.damaged.add(path)
  seen.add(what)
  await cluster.run(MARK_MS)
}

/** Passes each disk operation to `strike`, until that returns a fault for one. */
async function ambush(
  { cluster, node }: Scene,
  strike: (operation: string, path: string) => 'none' | 'error' | undefined,
): Promise<void> {
  const untilMs = cluster.time.nowMs + AMBUSH_MS
  let isFinished = false
  node.disk.fault = (operation, path) => {
    const fault = isFinished ? undefined : strike(operation, path)
    isFinished ||= fault !== undefined
    return fault ?? 'none'
  }
  await cluster.until(() => isFinished || cluster.time.nowMs >= untilMs)
  isFinished = true
  await cluster.run(MARK_MS)
}

function differingSectors(one: Uint8Array, other: Uint8Array): number[] {
  const offsets: number[] = []
  for (let at = 0; at < one.length; at += SECTOR_BYTES)
    if (Buffer.compare(one.subarray(at, at + SECTOR_BYTES), other.subarray(at, at + SECTOR_BYTES)) !== 0)
      offsets.push(at)
  return offsets
}
