// Volumes with the owners, modes and links that the kubelet gives them in a pod with `fsGroup`.
import { randomUUID } from 'node:crypto'
import {
  chmodSync,
  chownSync,
  copyFileSync,
  existsSync,
  mkdirSync,
  readlinkSync,
  renameSync,
  rmSync,
  symlinkSync,
} from 'node:fs'
import { basename, join } from 'node:path'

/** Replaces the folder with the content of a new ext4 file system. */
export function createDataVolume(folder: string, fsGroup = 0): void {
  rmSync(folder, { recursive: true, force: true })
  mkdirSync(join(folder, 'lost+found'), { recursive: true })
  own(folder, fsGroup, 0o2775)
  own(join(folder, 'lost+found'), fsGroup, 0o2770)
}

/** Creates or updates a secret's volume. Each file is a link through `..data`, which one rename points to the new files. */
export function writeSecretVolume(folder: string, files: readonly string[], mode = 0o644, fsGroup = 0): void {
  const version = `..${randomUUID()}`
  mkdirSync(join(folder, version), { recursive: true })
  for (const file of files) {
    copyFileSync(file, join(folder, version, basename(file)))
    own(join(folder, version, basename(file)), fsGroup, mode)
  }

  const current = join(folder, '..data')
  const previous = existsSync(current) ? readlinkSync(current) : undefined
  symlinkSync(version, `${current}_tmp`)
  renameSync(`${current}_tmp`, current)

  if (previous !== undefined) rmSync(join(folder, previous), { recursive: true })
  else for (const file of files) symlinkSync(join('..data', basename(file)), join(folder, basename(file)))
}

function own(path: string, group: number, mode: number): void {
  chownSync(path, 0, group)
  chmodSync(path, mode)
}
