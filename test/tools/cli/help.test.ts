import { describe, expect, it } from 'vitest'
import { fenbu } from './command-line.ts'

/** The first word of each entry, by the heading above it. */
async function groupsOf(...command) {
  const { stdout } = await fenbu(...command, '--help')
  const sections = [...stdout.split('\nExamples:')[0].matchAll(/^(\w.*):\n((?: {2}.*\n)+)/gm)]
  return new Map(sections.map(([, heading, body]) => [heading, body.match(/(?<=^ {2})[\w-]+/gm)]))
}

describe('--help', () => {
  it('groups the commands by task, beginning with the server', async () => {
    const groups = await groupsOf()
    expect(groups.has('Commands')).toBe(false)
    groups.delete('Options')
    expect([...groups.values()][0][0]).toBe('server')
    for (const commands of groups.values()) expect(commands.length).toBeLessThanOrEqual(5)
  })

  it('groups the flags of the server by task, beginning with the common ones', async () => {
    const groups = await groupsOf('server')
    expect(groups.has('Options')).toBe(false)
    expect([...groups.values()][0].slice(0, 3)).toEqual(['--port', '--host', '--data'])
    for (const flags of groups.values()) expect(flags.length).toBeLessThanOrEqual(8)
  })
})
