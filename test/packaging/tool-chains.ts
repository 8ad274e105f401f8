import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { describe, expect, it, onTestFinished } from 'vitest'
import { thirdPartyPackage } from '../interop/third-party.ts'
import { attempt, EMBEDDED_PROGRAM, EMBEDDED_RESULT, run } from './empty-project.ts'

/** Statements that need the decoder of text and the parser of JSON with comments. They count the rules of a file. */
const readingRules = (file) => `
  const source = rulesFromFile(${JSON.stringify(file)})
  const rules = (await source.ready()).book.document.rules.length
  await source.close()`

/** Tests of other people's tools, in a project that has nothing but the packed package. */
export function toolChains(projectOf) {
  const write = (name, text) => writeFileSync(join(projectOf(), name), text)
  function rulesFile() {
    const text = '\ufeff// 规则\r\n{ "format": 1, "rules": [{ "service": "order", "timeoutMs": "2s" },] }'
    write('rules.json', Buffer.from(text, 'utf16le'))
    return join(projectOf(), 'rules.json')
  }

  describe('in other tool chains', () => {
    it('has types for every entry point with "module": "commonjs"', async () => {
      const ts = await thirdPartyPackage('typescript5')
      const { exports } = JSON.parse(readFileSync('package.json', 'utf8'))
      for (const [path, { types }] of Object.entries(exports).filter(([, target]) => target.types)) {
        const options = { module: ts.ModuleKind.CommonJS }
        const found = ts.resolveModuleName(
          path.replace('.', 'fenbu'),
          join(projectOf(), 'a.ts'),
          options,
          ts.sys,
        )
        expect(found.resolvedModule?.resolvedFileName).toBe(join(projectOf(), 'node_modules/fenbu', types))
      }
    })

    it('is one copy for require and import', () => {
      write(
        'both.cjs',
        "import('fenbu').then(({ connect }) => console.log(connect === require('fenbu').connect))",
      )
      expect(run('node', ['both.cjs'], projectOf())).toBe('true\n')
    })

    it('runs in Jest without flags', async () => {
      await thirdPartyPackage('jest')
      write(
        'shop.test.cjs',
        `const { connect, isFenbuError } = require('fenbu')
        const { rulesFromFile } = require('fenbu/governance')
        test('embedded', async () => {
          ${readingRules(rulesFile())}
          expect(rules).toBe(1)
          ${EMBEDDED_PROGRAM}
          expect(result).toBe('${EMBEDDED_RESULT}')
          const onCallTrace = jest.fn()
          const plain = await connect('static:', { consume: { onCallTrace } })
          const stock = plain.service('stock')
          expect(() => expect({ stock: 1 }).toEqual({ stock })).toThrow('stock')
          await plain.close()
          expect(onCallTrace).not.toHaveBeenCalled()
          const error = await connect({ registry: 'static:', lock: 'postgres://127.0.0.1:1/a' }).catch((e) => e)
          expect(isFenbuError(error)).toBe(true)
          expect(error.message).toContain('npm i pg')
        }, 200000)`,
      )
      const config = JSON.stringify({ transform: {}, testMatch: ['<rootDir>/shop.test.cjs'] })
      const jest = [resolve('test/interop/node_modules/jest/bin/jest.js'), '--config', config]
      const { status, stderr } = attempt('node', jest, projectOf())
      expect(stderr).toMatch(/Tests: +1 passed/)
      expect(stderr).not.toContain('did not exit')
      expect(status).toBe(0)
    })

    it.each(['esm', 'cjs'])('runs an embedded server in a minified %s bundle of esbuild', async (format) => {
      const { build } = await thirdPartyPackage('esbuild')
      const elsewhere = mkdtempSync(join(tmpdir(), 'fenbu-bundle-'))
      onTestFinished(() => rmSync(elsewhere, { recursive: true }))
      const outfile = join(elsewhere, format === 'esm' ? 'app.mjs' : 'app.cjs')
      const contents = `import { connect } from 'fenbu'
        import { rulesFromFile } from 'fenbu/governance'
        async function main() { ${EMBEDDED_PROGRAM}; ${readingRules(rulesFile())}; console.log(result, rules) }
        main()`
      const stdin = { contents, resolveDir: projectOf() }
      const { warnings } = await build({
        stdin,
        outfile,
        format,
        bundle: true,
        minify: true,
        platform: 'node',
      })
      expect(warnings).toEqual([])
      expect(attempt('node', [outfile], elsewhere)).toMatchObject({
        stdout: `${EMBEDDED_RESULT} 1\n`,
        stderr: '',
      })
    })

    it('recognises the errors of a second copy', () => {
      const second = join(projectOf(), 'node_modules/second')
      cpSync(join(projectOf(), 'node_modules/fenbu'), second, { recursive: true })
      onTestFinished(() => rmSync(second, { recursive: true }))
      write(
        'copies.mjs',
        `import { connect, FenbuError, isFenbuError } from 'fenbu'
        import { DefinedError, RemoteError } from 'fenbu/rpc'
        import { defineError } from 'second/rpc'
        const SoldOut = defineError('SOLD_OUT', { outcome: 'not-executed' })
        const thrown = SoldOut('none left', { left: 0 })
        class Own extends FenbuError {}
        const app = await connect('embedded:')
        await app.provide('stock', { take() { throw thrown } })
        const got = await app.service('stock', { errors: [SoldOut], timeoutMs: 60000 }).take().catch((e) => e)
        await app.close()
        const classes = [FenbuError, DefinedError, RemoteError, Own].map((type) => thrown instanceof type)
        console.log(JSON.stringify([isFenbuError(thrown), classes, SoldOut.is(got), got.outcome, got.data]))`,
      )
      expect(JSON.parse(run('node', ['copies.mjs'], projectOf()))).toEqual([
        true,
        [true, true, false, false],
        true,
        'not-executed',
        { left: 0 },
      ])
    })
  })
}
