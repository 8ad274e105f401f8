// Checks every string of the source, so that no message outlives the flag or the option that it recommends.
import { readdirSync, readFileSync } from 'node:fs'
import { expect, it } from 'vitest'
import { parseAst } from 'vitest/node'
import { VERBS } from '../../../src/tools/cli/verbs.ts'

/** Flags of Node, of bundlers and of etcdctl. */
const FOREIGN = [
  '--external',
  '--format',
  '--heap-growing-percent',
  '--input-type',
  '--max-old-space-size',
  '--prefix',
]
/** A prefix such as `--tls-…` is not a flag. */
const FLAG = /(?<![\w-])--[a-z]+(?:-[a-z]+)*(?![\w-])/g

/** Options of `startServer`, and the flag that an operator of `fenbu server` needs instead. */
const SERVER_OPTIONS = {
  requireAuth: '--users',
  'cluster.secret': '--users',
  '--cluster-secret-file': '--users',
  '--admin-secret-file': '--users',
  'cluster.address': '--address',
  certificateName: '--cluster-certificate-name',
  'kv.maxBytes': '--max-data-bytes',
  minFreeBytes: '--min-free-bytes',
  maxLogBytes: '--max-log-bytes',
  maxSessions: '--max-sessions',
  maxTreeBytes: '--max-tree-bytes',
  maxWatchBytes: '--max-watch-bytes',
  maxConnectionsPerPeer: '--max-connections-per-address',
}
/** The messages of commands list their own flags, and those of `options.ts` describe the syntax of one option. */
const NOT_OF_A_RUNNING_SERVER = /^(?:cli\/|tools\/cli\/|server\/coordination\/core\/serving\/options\.ts)/

const sources = readdirSync('src', { recursive: true })
  .filter((file) => file.endsWith('.ts'))
  .map((file) => ({ file, code: readFileSync(`src/${file}`, 'utf8') }))
const mentions = new RegExp(['--[a-z]', ...Object.keys(SERVER_OPTIONS)].join('|'))

/** The strings with at least three words. Others are names, such as the definition of an alias. */
const messages = sources
  .filter(({ code }) => mentions.test(code))
  .flatMap(({ file, code }) => stringsOf(parseAst(code, { lang: 'ts' })).map((text) => ({ file, text })))
  .filter(({ text }) => text.split(' ').length > 2)

function stringsOf(node) {
  if (typeof node !== 'object' || node === null) return []
  if (node.type === 'Literal') return typeof node.value === 'string' ? [node.value] : []
  const inner = Object.values(node).flatMap(stringsOf)
  return node.type === 'TemplateLiteral'
    ? [node.quasis.map(({ value }) => value.cooked).join('…'), ...inner]
    : inner
}

/** The flags in the help of each command, such as `cluster status`. A group has those of its subcommands too. */
const flagsByCommand = new Map()
function collect(command, path, inherited) {
  const own = [...inherited, ...command.options.filter(({ hidden }) => !hidden).map(({ long }) => long)]
  const below = command.commands.flatMap((sub) => collect(sub, `${path} ${sub.name()}`, own))
  flagsByCommand.set(path, [...own, ...below])
  return [...own, ...below]
}
for (const { name, load } of VERBS) collect(await load(), name, ['--help'])

it('messages name only flags that some --help shows', () => {
  const known = new Set([...FOREIGN, '--version', ...[...flagsByCommand.values()].flat()])
  const named = messages.flatMap(({ file, text }) => (text.match(FLAG) ?? []).map((flag) => ({ file, flag })))
  expect(named.length).toBeGreaterThan(300)
  expect(named.filter(({ flag }) => !known.has(flag))).toEqual([])
})

it('a command line in a message has only flags that the help of its command shows', () => {
  const lines = messages.flatMap(({ file, text }) =>
    [...text.matchAll(/fenbu ([a-z-]+)( [a-z-]+)?.*?(?=$| {2}|[;`)]|[,.] )/gm)].map(([line, verb, sub]) => {
      const known = flagsByCommand.get(verb + sub) ?? flagsByCommand.get(verb)
      return {
        file,
        line,
        unknown: known ? (line.match(FLAG) ?? []).filter((flag) => !known.includes(flag)) : [],
      }
    }),
  )
  expect(lines.length).toBeGreaterThan(100)
  expect(lines.filter(({ unknown }) => unknown.length > 0)).toEqual([])
})

it("a message about a server's setting names today's flag for it", () => {
  const lacking = messages
    .filter(({ file }) => !NOT_OF_A_RUNNING_SERVER.test(file))
    .filter(({ text }) =>
      Object.entries(SERVER_OPTIONS).some(
        ([option, flag]) => new RegExp(`${option}(?![A-Z])`).test(text) && !text.includes(flag),
      ),
    )
  expect(lacking).toEqual([])
})
