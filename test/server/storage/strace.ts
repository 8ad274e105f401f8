/** One system call of a traced program; `begins` and `ends` are line numbers of the trace, so they can be compared. */
export interface SystemCall {
  readonly name: string
  readonly text: string
  /** The first argument: a file descriptor, for calls that take one. */
  readonly file: string
  readonly begins: number
  readonly ends: number
  readonly result: string
}

const WHOLE = /^(\d+)\s+(\w+)\((.*)\)\s+= (-?\w+)/s
const BEGINS = /^(\d+)\s+(\w+)\((.*) <unfinished \.\.\.>$/s
const ENDS = /^(\d+)\s+<\.\.\. (\w+) resumed>(.*)\)\s+= (-?\w+)/s

/** Reads the output of `strace -f`, where a call that another thread interrupts takes two lines. */
export function systemCalls(trace: string): SystemCall[] {
  const calls: SystemCall[] = []
  const unfinished = new Map<string, { readonly text: string; readonly begins: number }>()
  for (const [line, content] of trace.split('\n').entries()) {
    const whole = WHOLE.exec(content)
    if (whole) calls.push(call(whole[2]!, whole[3]!, line, line, whole[4]!))
    const begins = BEGINS.exec(content)
    if (begins) unfinished.set(`${begins[1]} ${begins[2]}`, { text: begins[3]!, begins: line })
    const ends = ENDS.exec(content)
    const began = ends && unfinished.get(`${ends[1]} ${ends[2]}`)
    if (ends && began) calls.push(call(ends[2]!, began.text + ends[3]!, began.begins, line, ends[4]!))
  }
  return calls.sort((a, b) => a.begins - b.begins)
}

function call(name: string, text: string, begins: number, ends: number, result: string): SystemCall {
  return { name, text, file: text.split(/[,)]/)[0]!.trim(), begins, ends, result }
}

/** A line that the program wrote to its standard output. */
export function acknowledgements(calls: readonly SystemCall[]): SystemCall[] {
  return calls.filter(({ name, text }) => name === 'write' && text.startsWith('1, "ack '))
}

/** What is wrong with each acknowledgement that left before its record was written and synced. */
export function earlyAcknowledgements(calls: readonly SystemCall[]): string[] {
  const written = firstWrites(calls)
  const syncs = calls.filter(isSync)
  return acknowledgements(calls).flatMap((ack) => {
    const record = `<${/ack (\w+ \d+)/.exec(ack.text)![1]}>`
    const write = written.get(record)
    if (!write) return [`${record} is acknowledged and was never written`]
    const synced = syncs.find((sync) => sync.file === write.file && sync.begins > write.ends)
    if (!synced) return [`${record} is acknowledged and was never synced`]
    return ack.begins > synced.ends ? [] : [`${record} is acknowledged before its sync returned`]
  })
}

export function segmentRenames(calls: readonly SystemCall[]): SystemCall[] {
  return calls.filter(({ name, text }) => name === 'rename' && text.includes('.wal.new'))
}

/** What is wrong with each segment whose bytes or name were not synced in time. */
export function unsyncedSegments(calls: readonly SystemCall[]): string[] {
  return segmentRenames(calls).flatMap((rename) => {
    const path = /"([^"]+)\.new"/.exec(rename.text)![1]!
    const folder = path.slice(0, path.lastIndexOf('/'))
    const problems: string[] = []
    const made = calls.find((call) => opens(call, `${path}.new`) && call.ends < rename.begins)
    const isWhole = calls.some(
      (call) =>
        isSync(call) && call.file === made?.result && call.begins > made.ends && call.ends < rename.begins,
    )
    if (!isWhole) problems.push(`${path} gets its name before its bytes are synced`)
    const opened = calls.filter((call) => opens(call, folder) && call.begins > rename.ends)
    const isNamed = opened.some((open) =>
      calls.some((call) => isSync(call) && call.file === open.result && call.begins > open.ends),
    )
    if (!isNamed) problems.push(`${folder} is not synced after ${path} got its name`)
    return problems
  })
}

function opens({ name, text }: SystemCall, path: string): boolean {
  return name === 'openat' && text.includes(`"${path}"`)
}

/** For each record the call that wrote it first. */
function firstWrites(calls: readonly SystemCall[]): Map<string, SystemCall> {
  const written = new Map<string, SystemCall>()
  for (const call of calls) {
    if (call.name !== 'pwrite64') continue
    for (const [record] of call.text.matchAll(/<\w+ \d+>/g))
      if (!written.has(record)) written.set(record, call)
  }
  return written
}

function isSync({ name, result }: SystemCall): boolean {
  return (name === 'fdatasync' || name === 'fsync') && result === '0'
}
