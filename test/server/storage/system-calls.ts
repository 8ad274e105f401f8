import { readdir, readFile } from 'node:fs/promises'
import { join } from 'node:path'

export const STRACE = '/usr/bin/strace'

/** One system call; times in seconds since 1970. */
export interface SystemCall {
  readonly name: string
  readonly file: string
  readonly text: string
  readonly startedS: number
  readonly endedS: number
}

/** In front of a command: its writes and syncs go to files in the folder, one for each thread. */
export function straced(folder: string): readonly string[] {
  const trace = 'trace=write,writev,sendto,sendmsg,pwrite64,pwritev,fdatasync,fsync'
  return [STRACE, '-ff', '-ttt', '-T', '-y', '-s', '1000000', '-e', trace, '-o', join(folder, 'trace')]
}

/** The log's write with the name, then a sync of that file from its start to its end, and only then the reply. */
export function isDurableBeforeReply(name: string, calls: readonly SystemCall[]): boolean {
  const written = calls.find((call) => call.file.includes('/log/') && call.text.includes(name))
  const replied = calls.find((call) => call.file.includes('socket:') && call.text.includes(name))
  if (!written || !replied) return false
  return calls.some(
    (call) =>
      call.name.endsWith('sync') &&
      call.file === written.file &&
      call.startedS >= written.endedS &&
      call.endedS <= replied.startedS,
  )
}

/** `1700000000.123456 pwrite64(17</tmp/log/1.log>, "…", 4096, 0) = 4096 <0.000123>`, one file per thread. */
export async function readCalls(folder: string): Promise<readonly SystemCall[]> {
  const calls: SystemCall[] = []
  for (const file of await readdir(folder)) {
    for (const line of (await readFile(join(folder, file), 'latin1')).split('\n')) {
      const match = /^(\d+\.\d+) (\w+)\(\d+<([^>]*)>(.*) = \d+ <(\d+\.\d+)>$/.exec(line)
      if (!match) continue
      const startedS = Number(match[1])
      calls.push({
        name: match[2]!,
        file: match[3]!,
        text: match[4]!,
        startedS,
        endedS: startedS + Number(match[5]),
      })
    }
  }
  return calls.sort((a, b) => a.startedS - b.startedS)
}
