using Microsoft.CodeAnalysis;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// A patch release must not change the program digest of unchanged grains (docs/reference/compatibility.md).
/// </summary>
public sealed class ProgramDigestTests
{
    public static TheoryData<string> Releases => FrozenFiles.Releases;

    /// <summary>
    /// Only a minor release, or another Microsoft.CodeAnalysis in these tests, may change the expected digests. A change
    /// of <see cref="AssemblyDigest"/> never may.
    /// </summary>
    [Theory, MemberData(nameof(Releases))]
    public void The_frozen_grains_are_woven_to_the_digest_of_the_release(string release)
    {
        var source = File.ReadAllText(Path.Combine(Repository.Root, "tests", "frozen", "Archive.cs"));
        var expected = Path.Combine(release, "program.txt");
        if (release == Repository.Freezing)
            File.WriteAllLines(expected, Weave());

        Assert.Equal(File.ReadAllLines(expected), Weave());

        string[] Weave() =>
            [.. Enum.GetValues<OptimizationLevel>().Select(level => $"{level} {DigestOf(source, level)}")];
    }

    [Fact]
    public void The_version_of_a_generator_does_not_count_but_other_attributes_do()
    {
        Assert.Equal(With("""GeneratedCode("tool", "1.0.9")"""), With("""GeneratedCode("tool", "1.0.10")"""));
        Assert.NotEqual(With("""Obsolete("1.0.9")"""), With("""Obsolete("1.0.8")"""));

        static string With(string attribute) =>
            DigestOf($"using System.CodeDom.Compiler; [{attribute}] class Made;", OptimizationLevel.Release);
    }

    private static string DigestOf(string source, OptimizationLevel optimization)
    {
        using var project = new TestProject { Optimization = optimization };
        var options = project.Compile("Grains", source);
        Assert.DoesNotContain(AssemblyWeaver.Run(options), static diagnostic => diagnostic.IsError);
        return AssemblyDigest.OfFile(options.Assembly);
    }
}
