using System.Text.Json;
using OrleansPbft.ClientConsole.Commands;
using OrleansPbft.Tests;

namespace OrleansPbft.ClientConsole.Tests;

public sealed class MigrationCommandTests
{
    [Theory]
    [InlineData(2, true, 1, "The scan is under way.")]
    [InlineData(0, true, 0, "The scan is under way.")]
    [InlineData(2, false, 1, "The scan has ended, but grains have failed.")]
    [InlineData(2, false, 0, "All grains are migrated.")]
    [InlineData(0, false, 0, "This type has no migration, and nothing to purge.")]
    public void The_first_line_says_whether_the_migration_has_ended(int version, bool scans, int failed, string line)
    {
        var output = MigrationCommand.Show(new(version, scans, scanned: 7, failed, failures: [], next: null));

        Assert.Equal([line, $"  version {version}, 7 scanned, {failed} failed"], output.Text.Split('\n')[..2]);
    }

    [Fact]
    public void Failed_grains_are_listed_with_their_errors()
    {
        var output = MigrationCommand.Show(new(2, false, 7, 3, [new("a", 2, "No."), new("b", 0, null)], next: "b"));

        Assert.Equal(
            [
                "a  migration 2: No.",
                "b  purge: This key may not read why. A member's operator can.",
                "  There are more: --after b",
            ],
            output.Text.Split('\n')[2..^1]
        );
        Assert.Empty(JsonFields.Problems("grains migration", JsonSerializer.SerializeToElement(output.Json)));
    }
}
