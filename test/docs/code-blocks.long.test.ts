import { spawnSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, it } from 'vitest'
import { programFolder } from '../built-package.ts'
import { type CodeBlock, codeBlocks, outputOf, pages, withoutComments } from './markdown.ts'
import { PROGRAMS_TIMEOUT_MS, runPrograms } from './run-programs.ts'

// The examples in doc comments are fragments, not programs.
const blocks = pages()
  .filter((page) => !page.startsWith('docs/reference/api/'))
  .flatMap((page) => codeBlocks(page))
const programs = blocks.filter(({ language }) => language === 'ts' || language === 'js')
/** These samples are compiled but not run, because they need a deployment and do not end. */
const samples = ['docs/guide/application.md', 'docs/operating/deploying.md', 'docs/operating/security.md']
  .flatMap((page) => codeBlocks(page))
  .filter(({ language }) => language === 'typescript')
/** A translated program is not run again: it has the same code as the original. */
const isRepeated = (i: number): boolean =>
  programs.findIndex(({ code }) => withoutComments(code) === withoutComments(programs[i]!.code)) < i
const name = ({ page, line }: CodeBlock): string => `${page}:${line}`

const folder = programFolder('code-blocks')
afterAll(() => rmSync(folder, { recursive: true }))

describe('every program in the documentation', () => {
  beforeAll(() => {
    programs.forEach((block, i) => {
      writeFileSync(`${folder}/block-${i}.${block.language === 'ts' ? 'mts' : 'mjs'}`, block.code)
    })
    for (const [i, { code }] of samples.entries()) writeFileSync(`${folder}/sample-${i}.mts`, code)
    const options = {
      target: 'es2023',
      lib: ['es2023', 'esnext.disposable'],
      module: 'nodenext',
      strict: true,
      types: ['node'],
    }
    writeFileSync(`${folder}/tsconfig.json`, JSON.stringify({ compilerOptions: options, include: ['*.mts'] }))
    const compiled = spawnSync('node_modules/.bin/tsc', ['-p', folder], { encoding: 'utf8' })
    expect(compiled.stdout, 'the blocks compile').toBe('')
  })

  // The programs of README.md run in test/packaging, against the installed package, and in readme-outbox.interop.test.ts.
  const run = programs
    .map((block, i) => ({ title: name(block), i }))
    .filter(({ i }) => !isRepeated(i) && programs[i]!.page !== 'README.md')
  // The programs reach their own limit first, and their error then shows how far they came.
  it('exits without an error and prints the documented output', {
    timeout: PROGRAMS_TIMEOUT_MS + 30_000,
  }, () => {
    // The programs write their files into `folder`, which is removed afterwards.
    const outcomes = runPrograms(
      run.map(({ i }) => `block-${i}.mjs`),
      folder,
    )
    const problems = run.map(({ title }, at) => [title, outcomes[at]!.stderr] as const)
    expect(problems.filter(([, stderr]) => stderr !== '')).toEqual([])
    const printed = run.map(
      ({ title, i }, at) => [title, outputOf(programs[i]!, blocks) ?? outcomes[at]!.stdout] as const,
    )
    expect(run.map(({ title }, at) => [title, outcomes[at]!.stdout])).toEqual(printed)
  })
})
