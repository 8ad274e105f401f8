package demo;

import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;

/**
 * Enables weights, and keeps the default cache. On ZooKeeper, the property
 * `spring.cloud.loadbalancer.configurations=weighted` has no effect.
 */
public class WeightedSuppliers {
  @Bean
  ServiceInstanceListSupplier weighted(ConfigurableApplicationContext context) {
    return ServiceInstanceListSupplier.builder().withBlockingDiscoveryClient().withCaching().withWeighted().build(context);
  }
}
