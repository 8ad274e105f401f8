import { existsSync, readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import type { Plugin } from 'rolldown'
import { MUTANTS } from './index.ts'
import type { Mutant } from './mutant.ts'
import { ROOT } from './root.ts'

/** A bundler plugin that applies the mutant to its source file. */
export function mutantPlugin(mutant: Mutant): Plugin {
  return {
    name: 'mutant',
    transform: {
      filter: { id: resolve(ROOT, mutant.file) },
      handler: (source) => ({ code: mutated(source, mutant), map: null }),
    },
  }
}

/** Applies the mutant. Throws unless its text occurs exactly once. */
function mutated(source: string, { id, file, find, replace }: Mutant): string {
  const [before, after, ...more] = source.split(find)
  if (before === undefined || after === undefined || more.length > 0)
    throw new Error(
      `mutant "${id}": its text occurs ${source.split(find).length - 1} times in ${file}, not once`,
    )
  return before + replace + after
}

/** Lists duplicate ids, texts that do not match the source, and missing test files. */
export function problemsOf(mutants: readonly Mutant[]): string[] {
  const problems: string[] = []
  const ids = new Set<string>()
  for (const mutant of mutants) {
    if (ids.has(mutant.id)) problems.push(`mutant "${mutant.id}" is there twice`)
    ids.add(mutant.id)
    try {
      mutated(readFileSync(resolve(ROOT, mutant.file), 'utf8'), mutant)
    } catch (error) {
      problems.push((error as Error).message)
    }
    for (const test of mutant.tests)
      if (!existsSync(resolve(ROOT, test))) problems.push(`mutant "${mutant.id}": there is no ${test}`)
  }
  return problems
}

export function mutantOf(id: string): Mutant {
  const mutant = MUTANTS.find((candidate) => candidate.id === id)
  if (!mutant)
    throw new Error(`there is no mutant "${id}"; there are: ${MUTANTS.map(({ id }) => id).join(', ')}`)
  return mutant
}
