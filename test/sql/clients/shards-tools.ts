// A project that has fenbu and the ORMs installed, and runs their own command lines.

import { execFile } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { dirname, join, resolve } from 'node:path'
import { onTestFinished } from 'vitest'
import { BUILT_PACKAGE, CLI } from '../../built-package.ts'
import { thirdPartyPackage } from '../../interop/third-party.ts'

const INTEROP = resolve('test/interop/node_modules')

export async function toolProject(files: Record<string, string>) {
  await thirdPartyPackage('drizzle-kit')
  const folder = mkdtempSync(join(tmpdir(), 'fenbu-shards-'))
  onTestFinished(() => rmSync(folder, { recursive: true }))
  const link = (target: string, name: string) => {
    mkdirSync(dirname(join(folder, 'node_modules', name)), { recursive: true })
    symlinkSync(target, join(folder, 'node_modules', name))
  }
  for (const name of ['prisma', '@prisma', 'drizzle-kit', 'drizzle-orm', 'typeorm', 'pg', 'mysql2'])
    link(join(INTEROP, name), name)
  for (const name of ['prisma', 'drizzle-kit']) link(join(INTEROP, '.bin', name), `.bin/${name}`)
  link(BUILT_PACKAGE, 'fenbu')
  link(resolve('node_modules/@types'), '@types')
  const write = (entries: Record<string, string>, mode = 0o644) => {
    for (const [name, text] of Object.entries(entries)) {
      mkdirSync(dirname(join(folder, name)), { recursive: true })
      writeFileSync(join(folder, name), text, { mode })
    }
  }
  write({ 'package.json': '{ "type": "module" }', ...files })
  write({ 'node_modules/.bin/fenbu': `#!/bin/sh\nexec node '${CLI}' "$@"\n` }, 0o755)
  /** Runs shell commands until one fails, without a terminal. */
  const sh = (script: string, variables = {}) =>
    new Promise<{ code: number; output: string }>((done) => {
      const env = {
        ...process.env,
        CHECKPOINT_DISABLE: '1',
        npm_config_offline: 'true',
        PRISMA_SCHEMA_ENGINE_BINARY: resolve('test/sql/clients/prisma-schema-engine.mjs'),
        ...variables,
      }
      execFile('sh', ['-ec', script], { cwd: folder, env }, (error, stdout, stderr) =>
        done({ code: error ? Number(error.code ?? 1) : 0, output: stdout + stderr }),
      ).stdin!.end()
    })
  return { folder, write, sh }
}
