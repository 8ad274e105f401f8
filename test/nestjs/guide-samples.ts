import { writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { expect } from 'vitest'
import { codeBlocks } from '../docs/markdown.ts'
import { run } from '../packaging/empty-project.ts'

/** A block of a guide that needs Nest's compiler options. */
interface Sample {
  /** The page and line of the block. */
  readonly title: string
  readonly code: string
  /** The `text` block that follows a complete program. A fragment has none. */
  readonly output: string | undefined
}

const PAGES = ['nestjs', 'nestjs-pipeline', 'nestjs-transactions', 'testing'].map(
  (name) => `docs/guide/${name}.md`,
)
const CHECKS = '--strict --skipLibCheck --types node'
const TARGET = '--target es2023 --module nodenext --experimentalDecorators --emitDecoratorMetadata'

/** Returns the `typescript` blocks of the guides, as complete programs and fragments. */
export function guideSamples(pages = PAGES): { programs: Sample[]; fragments: Sample[] } {
  const samples = pages.flatMap((page) =>
    codeBlocks(page).flatMap(({ language, line, code }, at, blocks) => {
      const output = blocks[at + 1]?.language === 'text' ? `${blocks[at + 1].code}\n` : undefined
      return language === 'typescript' ? [{ title: `${page}:${line}`, code, output }] : []
    }),
  )
  return {
    programs: samples.filter(({ output }) => output !== undefined),
    fragments: samples.filter(({ output }) => output === undefined),
  }
}

/** Compiles the programs in `folder` with one compiler run, runs each there, and compares its output with the guide. */
export function expectDocumentedOutput(programs: readonly Sample[], folder: string): void {
  expect(programs.length).toBeGreaterThan(0)
  for (const [at, { code }] of programs.entries()) writeFileSync(join(folder, `guide-${at}.ts`), code)

  // Without `--ignoreConfig`, the compiler refuses file arguments in a folder below the repository's tsconfig.json.
  const flags = `--ignoreConfig ${CHECKS} ${TARGET}`.split(' ')
  const files = programs.map((_program, at) => `guide-${at}.ts`)
  run(resolve('node_modules/.bin/tsc'), [...flags, ...files], folder)

  // A program does not await its `main`, so only the end of its own process shows that its output is complete.
  for (const [at, { title, output }] of programs.entries()) {
    // On a busy machine, Nest 10 warns that it took more than 10 ms to hash a module.
    const printed = run('node', [`guide-${at}.js`], folder).replace(/^.*\[ModuleTokenFactory\].*\n/gm, '')
    expect(printed, title).toBe(output)
  }
}
