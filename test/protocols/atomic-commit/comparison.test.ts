import { readFileSync, writeFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import { threePhaseCommit, twoPhaseCommit } from '../../../src/protocols/atomic-commit/index.ts'
import { costOf, inPartedNetwork, type Share, withoutCoordinator } from './measure.ts'

const UPDATE = process.env['FENBU_UPDATE_TRACES'] === '1'

/** The words of each page; the figures are the same. */
const PAGES = {
  'docs/concepts/atomic-commit.md': {
    columns: [
      '',
      'messages',
      'message delays',
      'forced writes: coordinator + each participant',
      'coordinator crash: blocked, inconsistent',
      'partition: blocked, inconsistent',
    ],
    rows: ['2PC', '3PC, timeout', '3PC, survivors', '3PC, quorum'],
  },
  'docs/zh-CN/concepts/atomic-commit.md': {
    columns: [
      '',
      '消息数',
      '串行消息数',
      '强制写盘：协调者 + 每个参与者',
      '协调者宕机：阻塞、不一致',
      '网络分区：阻塞、不一致',
    ],
    rows: ['两阶段', '三阶段，超时', '三阶段，幸存者', '三阶段，多数派'],
  },
}

const protocols = [twoPhaseCommit, ...(['time-out', 'survivors', 'quorum'] as const).map(threePhaseCommit)]

const figures = protocols.map((protocol) => {
  const { messages, delays, coordinatorWrites, participantWrites } = costOf(protocol)
  const failures = [withoutCoordinator(protocol), inPartedNetwork(protocol)].map(shown)
  return [messages, delays, `${coordinatorWrites} + ${participantWrites}`, ...failures]
})

test.each(Object.entries(PAGES))(
  '%s has the figures that were measured (FENBU_UPDATE_TRACES=1 rewrites)',
  (path, words) => {
    const rows = figures.map((row, place) => [words.rows[place], ...row])
    const table = [words.columns, words.columns.map(() => '---'), ...rows].map(
      (row) => `| ${row.join(' | ')} |\n`,
    )
    const page = readFileSync(path, 'utf8')
    const [before = '', after = ''] = page.split(/(?<=<!-- measured -->\n)[\s\S]*(?=<!-- end -->)/)
    const measured = before + table.join('') + after
    if (UPDATE) writeFileSync(path, measured)
    else expect(page).toBe(measured)
  },
)

function shown({ cases, waiting, disagreeing }: Share): string {
  return [waiting, disagreeing].map((count) => `${Math.round((100 * count) / cases)} %`).join(', ')
}
