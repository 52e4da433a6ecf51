[assembly: Trait("Tier", "release")]
