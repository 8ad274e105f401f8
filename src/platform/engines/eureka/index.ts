export { type EurekaEngine, openEureka } from './eureka.ts'
