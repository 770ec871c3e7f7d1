using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace OrleansPbft.Tests.Api;

/// <summary>What a release has offered stays, unless the changelog gives an upgrade step (CONTRIBUTING.md).</summary>
public sealed partial class ReleasedApiTests
{
    private static readonly string Lists = Path.Combine(Repository.Root, "tests", "api");

    /// <summary>The SHA-256 of each release's list, so that nobody passes the comparison by editing a list.</summary>
    private static readonly Dictionary<string, string> Checksums = new()
    {
        ["1.0.0"] = "5d3b9a1fbbc4b98090a39dfb403b04afc97acc0f0fcb7506029f46125db87826",
        ["2.0.0"] = "d099c39a989c3a6ec17070e19fd27d58407bb9dbeab9374c288cb21710a8bb20",
    };

    [Fact]
    [Trait("Category", "Long")]
    public async Task Nothing_that_a_release_offered_is_gone_without_an_upgrade_step()
    {
        var current = await CurrentApi.ListAsync();
        if (Environment.GetEnvironmentVariable("PBFT_RECORD_API") is { } recorded)
        {
            await using var list = new FileStream(PathOf(recorded), FileMode.CreateNew);
            list.Write(Encode(current));
        }

        var changelog = File.ReadAllLines(Path.Combine(Repository.Root, "CHANGELOG.md"));
        foreach (var release in Checksums.Keys)
        {
            var lost = FindLost(release, File.ReadLines(PathOf(release)), current, changelog);
            Assert.True(
                lost is [],
                $"{release} has offered these. Restore them, or see 'Remove from the API' in CONTRIBUTING.md.\n{string.Join('\n', lost)}"
            );
        }
    }

    [Fact]
    public void The_lists_of_the_releases_are_unchanged() =>
        Assert.Equal(
            Checksums,
            Directory
                .GetFiles(Lists, "*.txt")
                .ToDictionary(
                    static path => Path.GetFileNameWithoutExtension(path),
                    static path => Convert.ToHexStringLower(SHA256.HashData(Encode(File.ReadLines(path))))
                )
        );

    [Theory]
    [InlineData("* Removed `command a`, `route GET /b`. Upgrade: use `c`.", "")]
    [InlineData("* Removed `command a`. Upgrade: use `route GET /b`.", "route GET /b")]
    [InlineData("* Removed `command a b`, `route GET /b`. Upgrade: use c.", "command a")]
    [InlineData("* Removed `command a`, `route POST /b`. Upgrade: use c.", "route GET /b")]
    public void An_entry_excuses_exactly_the_lines_that_it_removes(string entry, string lost) =>
        Assert.Equal(
            lost.Split(',', StringSplitOptions.RemoveEmptyEntries),
            FindLost("1", ["command a", "route GET /b", "setting C"], ["setting C", "setting New"], [entry, "## 1"])
        );

    [Theory]
    [InlineData("## 1")]
    [InlineData("* `command a` is faster. Upgrade: restart.", "## 1")]
    [InlineData("* Removed `command a`.", "## 1")]
    [InlineData("* Removed `command a`. Upgrade: ", "## 1")]
    [InlineData("* Removed `command a`. Upgrade: ...", "* Something else.", "## 1")]
    [InlineData("## 1", "* Removed `command a`. Upgrade: use c.")]
    [InlineData("## 1", "## 0", "* Removed `command a`. Upgrade: use c.")]
    public void Only_a_later_entry_with_a_step_excuses_a_removal(params string[] changelog) =>
        Assert.Equal(["command a"], FindLost("1", ["command a"], [], changelog));

    [Fact]
    public void The_changelog_needs_the_section_of_the_release() =>
        Assert.Throws<InvalidDataException>(() => FindLost("1", [], [], ["## Unreleased", "## 1.1"]));

    private static string[] FindLost(
        string release,
        IEnumerable<string> released,
        IEnumerable<string> current,
        string[] changelog
    )
    {
        var section = Array.IndexOf(changelog, $"## {release}");
        if (section < 0)
            throw new InvalidDataException($"CHANGELOG.md has no heading '## {release}'.");
        var excused = changelog[..section]
            .SelectMany(static line => Removal().Match(line).Groups["line"].Captures)
            .Select(static line => line.Value);
        return [.. released.Except(current).Except(excused)];
    }

    private static string PathOf(string release) => Path.Combine(Lists, $"{release}.txt");

    private static byte[] Encode(IEnumerable<string> lines) => Encoding.UTF8.GetBytes(string.Join('\n', lines) + '\n');

    [GeneratedRegex(@"^\* Removed `(?<line>[^`]+)`(, `(?<line>[^`]+)`)*\. Upgrade: .*\w")]
    private static partial Regex Removal();
}
