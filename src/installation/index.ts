export { demoModule } from './demo-module.ts'
export { type Main, mainModule } from './main-module.ts'
export { packageVersion } from './package-version.ts'
