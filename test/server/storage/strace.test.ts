import { describe, expect, test } from 'vitest'
import { earlyAcknowledgements, systemCalls, unsyncedSegments } from './strace.ts'

/** The checker of real traces must be able to report a violation. */
describe('an acknowledgement in a trace', () => {
  const WRITE = '11 pwrite64(20, "FBAT <a 1>", 512, 512) = 512'
  const SYNC = '11 fdatasync(20) = 0'
  const ACK = '10 write(1, "ack a 1\\n", 8) = 8'

  test.each<[string, readonly string[], readonly string[]]>([
    ['after its sync is fine', [WRITE, SYNC, ACK], []],
    ['before its sync is refused', [WRITE, ACK, SYNC], ['<a 1> is acknowledged before its sync returned']],
    [
      'while its sync is in flight is refused',
      [WRITE, '11 fdatasync(20 <unfinished ...>', ACK, '11 <... fdatasync resumed>) = 0'],
      ['<a 1> is acknowledged before its sync returned'],
    ],
    [
      'after a sync that began before its write returned is refused',
      ['12 pwrite64(20, "<a 1>", 512, 512 <unfinished ...>', SYNC, '12 <... pwrite64 resumed>) = 512', ACK],
      ['<a 1> is acknowledged and was never synced'],
    ],
    [
      'after a sync that failed is refused',
      [WRITE, '11 fdatasync(20) = -1 EIO (Input/output error)', ACK],
      ['<a 1> is acknowledged and was never synced'],
    ],
    [
      'after the sync of another file is refused',
      [WRITE, '11 fdatasync(21) = 0', ACK],
      ['<a 1> is acknowledged and was never synced'],
    ],
    ['of what was never written is refused', [ACK], ['<a 1> is acknowledged and was never written']],
  ])('%s', (_title, lines, problems) => {
    expect(earlyAcknowledgements(systemCalls(lines.join('\n')))).toEqual(problems)
  })
})

describe('a new segment in a trace', () => {
  const MADE = '11 openat(AT_FDCWD, "/d/log/2.wal.new", O_RDWR|O_CREAT|O_EXCL|O_CLOEXEC, 0666) = 21'
  const SYNC = '11 fdatasync(21) = 0'
  const RENAME = '11 rename("/d/log/2.wal.new", "/d/log/2.wal") = 0'
  const FOLDER = '11 openat(AT_FDCWD, "/d/log", O_RDONLY|O_CLOEXEC) = 22'
  const FOLDER_SYNC = '11 fsync(22) = 0'
  const UNNAMED = '/d/log is not synced after /d/log/2.wal got its name'

  test.each<[string, readonly string[], readonly string[]]>([
    ['that is synced, named, and its folder synced is fine', [MADE, SYNC, RENAME, FOLDER, FOLDER_SYNC], []],
    [
      'that is named before it is synced is refused',
      [MADE, RENAME, SYNC, FOLDER, FOLDER_SYNC],
      ['/d/log/2.wal gets its name before its bytes are synced'],
    ],
    ['whose folder is never opened is refused', [MADE, SYNC, RENAME], [UNNAMED]],
    ['whose folder is opened and not synced is refused', [MADE, SYNC, RENAME, FOLDER], [UNNAMED]],
    ['whose folder was synced before only is refused', [MADE, SYNC, FOLDER, FOLDER_SYNC, RENAME], [UNNAMED]],
  ])('%s', (_title, lines, problems) => {
    expect(unsyncedSegments(systemCalls(lines.join('\n')))).toEqual(problems)
  })
})
