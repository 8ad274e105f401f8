// The first rule of compatibility: the programs in the manual of the last release work on this version, after the steps of the changelog.

import { execFileSync, spawnSync } from 'node:child_process'
import { mkdirSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { afterAll, beforeAll, expect, it } from 'vitest'
import { programFolder } from '../built-package.ts'
import { codeBlocks, outputOf, pages } from '../docs/markdown.ts'
import { PROGRAMS_TIMEOUT_MS, runPrograms } from '../docs/run-programs.ts'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { ts } from './compiler.js'
import { STEPS } from './manual-steps.ts'
import { LATEST_RELEASE } from './released-build.js'

const git = (...args) => execFileSync('git', args, { encoding: 'utf8' })

/** The Chinese pages have the same code, and the examples of the API reference are fragments. */
const PAGES = git('ls-tree', '-r', '--name-only', LATEST_RELEASE, 'README.md', 'docs')
  .split('\n')
  .filter((page) => page.endsWith('.md') && !/^docs\/(zh-CN|reference\/api)\//.test(page))
const releasedText = (page) => git('show', `${LATEST_RELEASE}:${page}`)

/** The pages of the adoption guide share their files. */
const directoryOf = (page) => page.replace(/adopting-.*/, 'adopting.md')

const programs = PAGES.flatMap((page) => {
  const blocks = codeBlocks(page, releasedText(page))
  const upgraded = (text) =>
    STEPS.filter((step) => step.page === page).reduce((sum, { from, to }) => sum?.replaceAll(from, to), text)

  return blocks
    .filter(({ language }) => ['ts', 'js', 'typescript', 'javascript'].includes(language))
    .map((block) => {
      // The programs of a page import each other by the names in their first lines.
      const [, name] = /^\/\/ ([\w-]+\.m?[tj]s)$/m.exec(block.code.split('\n')[0]) ?? []
      const extension = ['js', 'javascript'].includes(block.language) ? 'mjs' : 'mts'
      const isFirst = name && blocks.find(({ code }) => code.startsWith(`// ${name}\n`)) === block
      return {
        ...block,
        title: `${page}:${block.line}`,
        file: isFirst ? join(directoryOf(page), name) : join(page, `line-${block.line}.${extension}`),
        isNamed: name !== undefined,
        code: upgraded(block.code),
        output: upgraded(outputOf(block, blocks)),
      }
    })
})

/** True for a program that needs no engine and no other package. */
const isStandalone = ({ language }) => language === 'ts' || language === 'js'

/** True for a complete NestJS program that needs no engine, and only packages that the gate installs. */
const isNest = ({ code, output }) =>
  output !== undefined &&
  code.includes("'@nestjs/core'") &&
  !/process\.env|'@nestjs\/testing'|'class-validator'/.test(code)

const present = pages()
  .filter((page) => PAGES.includes(page) || page.startsWith('docs/guide/'))
  .flatMap((page) => codeBlocks(page))

/** True if the present manual, whose programs other tests run, has the same program with the same output. */
const isPresent = ({ code, output, language }) =>
  present.some(
    (block) => block.code === code && block.language === language && outputOf(block, present) === output,
  )

/** A program that imports another file of its page may get another one in the present manual. */
const needsRun = (program) => !isPresent(program) || /['"]\.\//.test(program.code)

/** A fragment such as a single method is no valid file, and one syntax error would stop all checks of types. */
const isCompiled = ({ file, code }) =>
  file.endsWith('ts') && ts.createSourceFile(file, code, ts.ScriptTarget.Latest).parseDiagnostics.length === 0
const compiledFile = ({ file }) => file.replace(/ts$/, 'js')

/** Errors that follow from the names and files that a fragment leaves out. */
const OF_A_FRAGMENT =
  /error TS(?:2304|2532|2552|2834|7006|7031|18004|18046):|Cannot find module '(?!fenbu)|on type '(?:object|\{\})'/

let folder: string
let errors: string[]

beforeAll(async () => {
  await thirdPartyPackage('typeorm')
  folder = programFolder('released-manual')
  for (const { file, code } of programs) {
    mkdirSync(dirname(join(folder, file)), { recursive: true })
    writeFileSync(join(folder, file), code)
  }
  symlinkSync(resolve('test/interop/node_modules'), join(folder, 'node_modules'))

  const compilerOptions = {
    target: 'es2023',
    lib: ['es2023', 'esnext.disposable'],
    module: 'nodenext',
    moduleDetection: 'force',
    strict: true,
    types: ['node'],
    skipLibCheck: true,
    experimentalDecorators: true,
    emitDecoratorMetadata: true,
  }
  const files = programs.filter(isCompiled).map(({ file }) => file)
  writeFileSync(join(folder, 'tsconfig.json'), JSON.stringify({ compilerOptions, files }))
  const compiler = spawnSync(resolve('node_modules/.bin/tsc'), [], { cwd: folder, encoding: 'utf8' })
  errors = compiler.stdout.split(/\n(?=\S)/).filter((error) => error !== '')

  // The programs must load the same copy of NestJS as fenbu does.
  rmSync(join(folder, 'node_modules'))
})

afterAll(() => rmSync(folder, { recursive: true }))

it('every program compiles, and every fragment uses fenbu correctly', () => {
  const isExpected = (error) =>
    OF_A_FRAGMENT.test(error) && !programs.some((each) => isStandalone(each) && error.startsWith(each.file))

  expect(programs.filter(isCompiled).length).toBeGreaterThan(170)
  expect(errors.filter((error) => !isExpected(error))).toEqual([])
})

it('the programs that need no engine print the same', { timeout: PROGRAMS_TIMEOUT_MS + 30_000 }, () => {
  expect(programs.filter(isStandalone).length).toBeGreaterThan(70)
  const standalone = programs.filter(isStandalone).filter(needsRun)

  // A page shows no output if it differs from run to run.
  const outcomes = runPrograms(standalone.map(compiledFile), folder)
  expect(standalone.map(({ title }, at) => ({ title, ...outcomes[at] }))).toEqual(
    standalone.map(({ title, output }) => ({ title, stdout: output ?? expect.any(String), stderr: '' })),
  )
})

it.each(programs.filter(isNest).filter(needsRun))(
  'the NestJS program at $title prints the same',
  (program) => {
    const options = { cwd: folder, encoding: 'utf8', timeout: PROGRAMS_TIMEOUT_MS }
    const { status, stdout, stderr } = spawnSync(process.execPath, [compiledFile(program)], options)
    expect({ status, stdout }, stderr).toEqual({ status: 0, stdout: program.output })
  },
)

// These need the engines and the setup of their own pages' tests, which run the present manual. If you change one of them,
// list its step in `manual-steps.ts`, or run its released form here.
it('the programs that need an engine or a further package are in the present manual, with the same output', () => {
  const others = programs.filter(
    (each) =>
      !isStandalone(each) &&
      !isNest(each) &&
      (each.output !== undefined || each.isNamed || each.page === 'README.md'),
  )

  expect(others.length).toBeGreaterThan(20)
  expect(others.filter((each) => !isPresent(each)).map(({ title }) => title)).toEqual([])
})

it('each listed step changes its page, and is in the changelog', () => {
  const [, changes] = readFileSync('CHANGELOG.md', 'utf8').split('\n## ')
  const isValid = ({ page, from, changelog }) =>
    releasedText(page).includes(from) && changes.includes(changelog)
  expect(STEPS.filter((step) => !isValid(step))).toEqual([])
})
