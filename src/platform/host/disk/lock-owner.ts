import { readdirSync, readFileSync, readlinkSync } from 'node:fs'
import { hostname } from 'node:os'

/** Identity of the process that owns a directory lock. Fields that the system does not report are empty. */
export interface LockOwner {
  readonly pid: number
  /** Start time in ticks since boot, which distinguishes processes with the same pid. */
  readonly start: string
  readonly boot: string
  /** The PID namespace. Pids are not comparable between containers. */
  readonly namespace: string
  /** Host name and machine id. */
  readonly machine: string
}

/** The initial PID namespace, outside any container. It has this number on every boot. */
const OUTERMOST_NAMESPACE = 'pid:[4026531836]'

export function thisProcess(): LockOwner {
  return {
    pid: process.pid,
    start: startOf(process.pid) ?? '',
    boot: textOf(() => readFileSync('/proc/sys/kernel/random/boot_id', 'latin1')),
    namespace: textOf(() => readlinkSync('/proc/self/ns/pid')),
    machine: `${hostname()} ${textOf(() => readFileSync('/etc/machine-id', 'latin1'))}`,
  }
}

/** True if the owner is running, false if it is dead, undefined if this process cannot find out. */
export function isRunning(holder: LockOwner, here: LockOwner = thisProcess()): boolean | undefined {
  if (!isVisible(holder, here)) return wasBeforeBoot(holder, here) ? false : undefined
  if (!isAlive(holder.pid)) return false
  if (holder.start === '') return true
  const start = startOf(holder.pid)
  return start === undefined ? undefined : start === holder.start
}

/** True if both processes see the same pids. */
function isVisible(holder: LockOwner, here: LockOwner): boolean {
  if (holder.boot !== here.boot || holder.namespace !== here.namespace) return false
  return here.boot !== '' || holder.machine === here.machine
}

/**
 * True if this machine has rebooted since the owner ran. Both must be outside containers, where the machine id is
 * reliable.
 */
function wasBeforeBoot(holder: LockOwner, here: LockOwner): boolean {
  const isOutermost = [holder, here].every(({ namespace }) => namespace === OUTERMOST_NAMESPACE)
  const hasId = !here.machine.endsWith(' ')
  return isOutermost && hasId && holder.machine === here.machine && holder.boot !== here.boot
}

function isAlive(pid: number): boolean {
  try {
    process.kill(pid, 0)
  } catch (error) {
    return (error as NodeJS.ErrnoException).code === 'EPERM'
  }
  return !isDefunct(pid)
}

/**
 * True for a zombie, which can still be signalled. All its threads must have ended, because one may be finishing a
 * write to the directory.
 */
function isDefunct(pid: number): boolean {
  if (process.platform !== 'linux') return false
  try {
    const threads = readdirSync(`/proc/${pid}/task`)
    return threads.every((thread) => /^[ZX]/.test(statOf(`/proc/${pid}/task/${thread}/stat`)[0] ?? ''))
  } catch {
    return false
  }
}

function startOf(pid: number): string | undefined {
  try {
    return statOf(`/proc/${pid}/stat`)[19]
  } catch {
    return undefined
  }
}

/**
 * The fields of /proc/…/stat after the name, which is in parentheses and may contain anything. State is first, start
 * time 20th.
 */
function statOf(path: string): readonly string[] {
  return readFileSync(path, 'latin1').split(') ').at(-1)?.split(' ') ?? []
}

function textOf(read: () => string): string {
  try {
    return read().trim()
  } catch {
    return ''
  }
}
