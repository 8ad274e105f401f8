import { spawnSync } from 'node:child_process'
import { tmpdir } from 'node:os'
import { describe, expect, it } from 'vitest'
import { below, pick, seededRandom } from '../../../sim/simulator/random.ts'
import { commandHint, shellCommand } from '../../../src/platform/base/internal.ts'
import { firstSeed } from '../../effort.ts'

const PIECES = [
  ...' \'"\\`$!#%&|;<>(){}[]*?~^=-,.:/@a7n',
  ...Array.from({ length: 31 }, (_, at) => String.fromCharCode(at + 1)),
  ...'\n\n\n\x7f\x81\x85\x9b\xa0\u061c\u200b\u200f\u2028\u2029\u202e\u2066\u3000\u3164\ufeff\u{e0041}键盘😀',
  ...['!!', '!$', '$(echo run)', '`echo run`', '$HOME', '%s', '\\c', '\\012', '--', "'\\''", '{a,b}'],
  ...['user.reset-password:mailer', 'amqp://me:secret@host'],
]

/** An interactive bash edits the line and expands history, as it does with pasted text. */
const SHELLS = [
  ['sh', []],
  ['bash', ['--norc']],
  ['bash', ['--norc', '-i']],
] as const

/** The arguments that the program `printf` receives for each command. */
function argumentsIn(shell, flags, commands) {
  const program = String.raw`show() { env printf '%s\0' "$#" "$@"; }`
  const { stdout } = spawnSync(shell, flags, {
    input: `${[program, ...commands].join('\n')}\n`,
    env: { PATH: process.env.PATH, LC_ALL: 'C.UTF-8', HISTFILE: '', INPUTRC: '/dev/null' },
    cwd: tmpdir(),
    // A session of its own, so that an interactive shell does not take over the terminal of the tests.
    detached: true,
  })
  const fields = stdout.toString().split('\0')
  return commands.map(() => fields.splice(0, Number(fields.shift())))
}

describe('a command for copying', () => {
  it.each(SHELLS)('is printable, and passes exactly its arguments in %s %j', (shell, flags) => {
    const random = seededRandom(`${firstSeed}/${shell}/${flags}`)
    const text = () => Array.from({ length: below(random, 7) }, () => pick(random, PIECES)).join('')
    const cases = PIECES.map((piece) => [piece, '', `${piece}\n`])
    for (let count = 0; count < 60; count++) cases.push([text(), text(), text()])

    const commands = cases.map(([first, second, value]) => shellCommand('show', [first, second], { value }))
    expect(commands.filter((command) => !/^[ -~键盘😀]+$/u.test(command ?? ''))).toEqual([])
    const expected = cases.map(([first, second, value]) => {
      const flag = value.startsWith('-') ? [`--value=${value}`] : ['--value', value]
      const looksLikeFlag = first.startsWith('-') || second.startsWith('-')
      return looksLikeFlag ? [...flag, '--', first, second] : [first, second, ...flag]
    })
    expect(argumentsIn(shell, flags, commands)).toEqual(expected)
  })

  it('quotes only the words that need it', () => {
    const flags = { count: 2, json: true, yes: false, group: undefined, database: ['a=x', 'b c'] }
    expect(shellCommand('fenbu mq get', ['订单:mailer.dead', 'a\nb'], flags)).toBe(
      String.raw`fenbu mq get 订单:mailer.dead "$(printf 'a\nb')" --count 2 --json --database a=x --database 'b c'`,
    )
  })

  it.each([
    ['a NUL', 'a\0b'],
    ['a lone surrogate', 'a\ud83d'],
    ['128 KiB', '键'.repeat(43_691)],
  ])('does not exist for an argument with %s, and its hint runs nothing', (_what, text) => {
    expect(shellCommand('show', [text])).toBeUndefined()
    expect(shellCommand('show', [], { text })).toBeUndefined()
    expect(spawnSync('sh', ['-c', commandHint('echo', [text])])).toMatchObject({
      status: 2,
      stdout: { length: 0 },
    })
  })

  it('has double quotes on Windows, and does not exist there if they would be expanded', () => {
    const start = (data) => shellCommand('fenbu server', [], { data }, 'windows')
    expect(['C:\\data', 'C:\\my data', 'C:\\%PATH%'].map(start)).toEqual([
      'fenbu server --data C:\\data',
      'fenbu server --data "C:\\my data"',
      undefined,
    ])
  })
})
