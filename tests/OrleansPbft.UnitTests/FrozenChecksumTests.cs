using System.Security.Cryptography;
using OrleansPbft.Tests;

namespace OrleansPbft.UnitTests;

/// <summary>A test of a frozen file proves nothing if the file can be recorded again.</summary>
public sealed class FrozenChecksumTests
{
    private const string Pins = "SHA256SUMS";

    /// <summary>Only the project files may follow the build. eng/freeze appends the lines of a new release.</summary>
    [Fact]
    public void The_frozen_files_and_their_grains_are_exactly_those_that_are_pinned()
    {
        var actual =
            from path in Repository.FilesBelow(Repository.Frozen)
            let name = Path.GetRelativePath(Repository.Frozen, path).Replace('\\', '/')
            where name != Pins && Path.GetExtension(name) is not (".csproj" or ".props")
            select $"{Convert.ToHexStringLower(SHA256.HashData(File.ReadAllBytes(path)))}  {name}";

        var pinned = File.ReadAllLines(Path.Combine(Repository.Frozen, Pins));

        Assert.Equal(pinned.Order(), actual.Order());
    }
}
