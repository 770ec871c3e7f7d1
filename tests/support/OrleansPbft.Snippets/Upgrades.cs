// The code of docs/guides/upgrades.md.
using OrleansPbft.Testing;
using Snippets.Migrations;

namespace Snippets.Upgrades;

public static class Examples
{
    public static void CheckSchema()
    {
        new ReplicatedGrainTester(typeof(Account)).CheckSchema("grains.schema");
    }
}
