import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { HELP as SHOP_HELP } from '../../examples/shop/src/cli/options.ts'
import { fenbu } from '../tools/cli/command-line.ts'
import { codeBlocks, pages } from './markdown.ts'

const blocks = pages()
  .filter((page) => !page.startsWith('docs/reference/api/'))
  .flatMap((page) => codeBlocks(page))

describe('every command in the documentation', () => {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8')) as { scripts: Record<string, string> }
  const nestScripts = JSON.parse(readFileSync('examples/nestjs/package.json', 'utf8')).scripts
  const commands = blocks
    .filter(({ language }) => language === 'sh')
    .flatMap((block) =>
      block.code
        .replaceAll('\\\n', ' ')
        .split('\n')
        .map((command) => ({ title: `${block.page}:${block.line} ${command}`, command })),
    )
    .map(({ title, command }) => ({ title, command: command.replace(/(^|\s+)#.*/, '') }))
    .flatMap(({ title, command }) => command.split(/&&|; /).map((part) => ({ title, command: part.trim() })))
    .filter(({ command }) => command !== '')

  it.each(commands)('$title exists, and so do its options', async ({ title, command }) => {
    const words = command.replace(/^npx /, '').split(/\s+/)
    const [program, first = '', second = ''] = words
    const named = [...words, '--'].findIndex((word) => word.startsWith('--'))
    const options = words.slice(named).filter((word) => /^--\w/.test(word))
    const unknown = (help: string): string[] => options.filter((option) => !help.includes(` ${option} `))
    if (program === 'npm' && first === 'run')
      expect(Object.keys(title.startsWith('examples/nestjs') ? nestScripts : scripts)).toContain(second)
    else if (first === 'start' || first === 'demo') expect(unknown(SHOP_HELP)).toEqual([])
    else if (program === 'npm') expect(['ci', 'i', 'init', 'install', 'pack', 'pkg', 'test']).toContain(first)
    else if (program === 'fenbu') {
      const help = await fenbu(...words.slice(1, named), '--help')
      expect(help).toMatchObject({ exitCode: 0, stdout: expect.stringContaining(`Usage: fenbu ${first}`) })
      expect(unknown(help.stdout)).toEqual([])
    } else
      expect(
        'git cd cp sudo rabbitmqctl docker echo mkdir curl apt-get node tsc tsx biome sleep export prisma drizzle-kit sed psql openssl kubectl'.split(
          ' ',
        ),
      ).toContain(program)
  })
})
