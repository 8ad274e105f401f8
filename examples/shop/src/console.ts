// Runs `fenbu console` with the arguments of this process, which exits with its supervisor.
import { createRequire } from 'node:module'
import { pathToFileURL } from 'node:url'

process.once('disconnect', () => process.exit())
const require = createRequire(import.meta.url)
const { bin } = require('fenbu/package.json') as { readonly bin: { readonly fenbu: string } }
await import(new URL(bin.fenbu, pathToFileURL(require.resolve('fenbu/package.json'))).href)
process.exit()
