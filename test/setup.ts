import { configureGlobal } from 'fast-check'
import { firstSeed } from './effort.ts'

// Properties draw from the seed of everything else, so that `FENBU_SEED` repeats them, too.
configureGlobal({ seed: firstSeed })
