import type { Random } from '../../src/platform/base/index.ts'
import { below, chance, pick } from './random.ts'

/** The unit that a disk writes atomically. */
export const SECTOR_BYTES = 512
/** The unit that the kernel writes back, in any order. */
export const PAGE_BYTES = 4096

/** Counts the effects of crashes and failed syncs on unsynced data. */
export interface LossCounts {
  /** Pages of which nothing reached the disk. */
  lostPages: number
  /** Pages that reached the disk in full. */
  keptPages: number
  /** Pages of which some sectors reached the disk. */
  tornPages: number
  /** Files in which a later write reached the disk and an earlier one did not. */
  reorderedWrites: number
}

interface DirtyWrite {
  readonly number: number
  /** Target offset on the disk. */
  readonly offset: number
  readonly bytes: Uint8Array
}

/** The bytes of one file: those on the disk, those in the page cache, and the writes between the two. */
export class VirtualFile {
  #onDisk = new Uint8Array(0)
  #cached = new Uint8Array(0)
  /** Used lengths of the arrays above, which grow by doubling. */
  #diskSize = 0
  #size = 0
  #dirty: DirtyWrite[] = []
  #truncated = false
  #nextNumber = 0
  /** Offset error of the next write, in bytes. */
  #missBy = 0
  /** Sectors that the disk cannot read any more. */
  readonly #unreadable = new Set<number>()

  get size(): number {
    return this.#size
  }

  /** Everything up to this point is covered by a sync that starts now. */
  get position(): number {
    return this.#nextNumber
  }

  read(offset: number, length: number): Uint8Array {
    return this.#cached.slice(Math.min(offset, this.#size), Math.min(offset + length, this.#size))
  }

  /** Whether the disk can read all sectors of this range. */
  isReadable(offset: number, length: number): boolean {
    for (let sector = Math.floor(offset / SECTOR_BYTES); sector * SECTOR_BYTES < offset + length; sector++)
      if (this.#unreadable.has(sector)) return false
    return true
  }

  write(offset: number, bytes: Uint8Array): void {
    this.#cached = grown(this.#cached, offset + bytes.length)
    this.#cached.set(bytes, offset)
    this.#size = Math.max(this.#size, offset + bytes.length)
    this.#dirty.push({
      number: this.#nextNumber++,
      offset: Math.max(0, offset + this.#missBy),
      bytes: bytes.slice(),
    })
    this.#missBy = 0
    // Rewriting a whole bad sector remaps it.
    const end = Math.floor((offset + bytes.length) / SECTOR_BYTES)
    for (let sector = Math.ceil(offset / SECTOR_BYTES); sector < end; sector++)
      this.#unreadable.delete(sector)
  }

  truncate(size: number): void {
    this.#cached = grown(this.#cached, size)
    this.#cached.fill(0, size)
    this.#size = size
    this.#truncated = true
    this.#dirty = this.#dirty.flatMap((write) => cutTo(write, size))
  }

  /** A sync that began at `position` succeeded. */
  synced(position: number): void {
    if (this.#truncated) this.#cutDisk()
    for (const write of this.#dirty) if (write.number < position) this.#toDisk(write.offset, write.bytes)
    this.#dirty = this.#dirty.filter((write) => write.number >= position)
  }

  /** Models a failed sync: some pages were written, all are marked clean, and reads still return the cached data. */
  syncFailed(position: number, random: Random, counts: LossCounts): void {
    this.#writeBack(
      this.#dirty.filter((write) => write.number < position),
      random,
      counts,
    )
    this.#dirty = this.#dirty.filter((write) => write.number >= position)
  }

  /** Models a power cut: a random part of the dirty data reaches the disk, and the cache is lost. */
  powerCut(random: Random, counts: LossCounts): void {
    if (this.#truncated && chance(random, 0.5)) this.#cutDisk()
    this.#writeBack(this.#dirty, random, counts)
    this.#dirty = []
    this.#truncated = false
    this.#cached = this.#onDisk.slice(0, this.#diskSize)
    this.#size = this.#diskSize
  }

  /** Misdirects the next write, which shows only once the cache is lost. */
  misdirectNext(byBytes: number): void {
    this.#missBy = byBytes
  }

  /** Makes the sector that holds this byte unreadable. */
  spoil(offset: number): void {
    this.#unreadable.add(Math.floor(offset / SECTOR_BYTES))
  }

  /** Flips a bit on the medium. */
  flipBit(offset: number, bit: number): void {
    for (const bytes of [this.#onDisk, this.#cached])
      if (offset < bytes.length) bytes[offset] = bytes[offset]! ^ (1 << bit)
  }

  #writeBack(writes: readonly DirtyWrite[], random: Random, counts: LossCounts): void {
    const profile = pick(random, WRITE_BACK_PROFILES)
    const reached = new Set<number>()
    const lost = new Set<number>()
    for (const [page, ofPage] of byPage(writes)) {
      // The page was written at some moment, with the writes up to then; the last of them may be torn.
      const kept = chance(random, profile.kept) ? ofPage.length : below(random, ofPage.length)
      const isTorn = kept > 0 && chance(random, profile.torn)
      for (const [i, write] of ofPage.entries()) {
        if (i < kept) this.#pageToDisk(write, page, isTorn && i === kept - 1 ? random : undefined)
        ;(i < kept ? reached : lost).add(write.number)
      }
      if (isTorn) counts.tornPages++
      else if (kept === ofPage.length) counts.keptPages++
      else counts.lostPages++
    }
    const earliestLost = Math.min(...lost)
    if ([...reached].some((number) => number > earliestLost)) counts.reorderedWrites++
  }

  #pageToDisk(write: DirtyWrite, page: number, torn: Random | undefined): void {
    const start = Math.max(write.offset, page * PAGE_BYTES)
    const end = Math.min(write.offset + write.bytes.length, (page + 1) * PAGE_BYTES)
    for (let at = start; at < end; ) {
      const next = Math.min(end, (Math.floor(at / SECTOR_BYTES) + 1) * SECTOR_BYTES)
      if (!torn || chance(torn, 0.5))
        this.#toDisk(at, write.bytes.subarray(at - write.offset, next - write.offset))
      at = next
    }
  }

  #toDisk(offset: number, bytes: Uint8Array): void {
    this.#onDisk = grown(this.#onDisk, offset + bytes.length)
    this.#onDisk.set(bytes, offset)
    this.#diskSize = Math.max(this.#diskSize, offset + bytes.length)
  }

  #cutDisk(): void {
    this.#onDisk.fill(0, this.#size)
    this.#diskSize = Math.min(this.#diskSize, this.#size)
    this.#truncated = false
  }
}

/** Write-back profiles. With one probability for all pages, "all" and "nothing" would hardly ever occur. */
const WRITE_BACK_PROFILES = [
  { kept: 0, torn: 0 },
  { kept: 0.3, torn: 0.3 },
  { kept: 0.8, torn: 0.3 },
  { kept: 1, torn: 0 },
] as const

function byPage(writes: readonly DirtyWrite[]): Map<number, DirtyWrite[]> {
  const pages = new Map<number, DirtyWrite[]>()
  for (const write of writes) {
    const last = Math.floor((write.offset + write.bytes.length - 1) / PAGE_BYTES)
    for (let page = Math.floor(write.offset / PAGE_BYTES); page <= last; page++) {
      const ofPage = pages.get(page)
      if (ofPage) ofPage.push(write)
      else pages.set(page, [write])
    }
  }
  return pages
}

function cutTo(write: DirtyWrite, size: number): DirtyWrite[] {
  if (write.offset >= size) return []
  return [{ ...write, bytes: write.bytes.subarray(0, size - write.offset) }]
}

function grown(bytes: Uint8Array<ArrayBuffer>, size: number): Uint8Array<ArrayBuffer> {
  if (size <= bytes.length) return bytes
  const larger = new Uint8Array(Math.max(size, bytes.length * 2))
  larger.set(bytes)
  return larger
}
