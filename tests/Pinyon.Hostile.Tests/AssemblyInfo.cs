[assembly: Trait("Tier", "full")]
