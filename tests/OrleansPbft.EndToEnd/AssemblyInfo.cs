// These tests start real processes, or need the programs that those tests build.
[assembly: Trait("Category", "Long")]
