[assembly: Trait("Tier", "integration")]
