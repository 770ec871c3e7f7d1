using System.Text;
using Microsoft.CodeAnalysis;
using OrleansPbft.Server;
using OrleansPbft.Tests;

namespace OrleansPbft.Weaver.Tests;

/// <summary>
/// The digest of unchanged grains depends neither on their checkout, nor on the release of OrleansPbft
/// (docs/reference/compatibility.md). eng/try-publish compares real builds.
/// </summary>
public sealed class ProgramDigestTests
{
    public static TheoryData<string> Releases => FrozenFiles.Releases;

    /// <summary>
    /// A change of the weaver or of <see cref="AssemblyDigest"/> may never change these digests. The compiler of another
    /// SDK may. This test then needs one that gives them, such as Microsoft.CodeAnalysis.CSharp 5.0.0.
    /// </summary>
    [Theory, MemberData(nameof(Releases))]
    public void The_frozen_grains_are_woven_to_the_digest_of_the_release(string release)
    {
        var expected = Path.Combine(release, "program.txt");
        string[] digests =
        [
            .. from file in (string[])["Archive.cs", "Cabinet.cs"]
            from level in Enum.GetValues<OptimizationLevel>()
            let source = File.ReadAllText(Path.Combine(Repository.Frozen, "grains", file))
            select $"{file} {level} {DigestOf(source, level)}",
        ];
        if (release == Repository.Freezing)
            File.WriteAllLines(expected, digests);

        Assert.Equal(File.ReadAllLines(expected), digests);
    }

    [Fact]
    public void The_version_of_a_generator_does_not_count_but_other_attributes_do()
    {
        Assert.Equal(With("""GeneratedCode("tool", "1.0.9")"""), With("""GeneratedCode("tool", "1.0.10")"""));
        Assert.NotEqual(With("""Obsolete("1.0.9")"""), With("""Obsolete("1.0.8")"""));

        static string With(string attribute) =>
            DigestOf($"using System.CodeDom.Compiler; [{attribute}] class Made;", OptimizationLevel.Release);
    }

    [Fact]
    public void The_checksum_of_a_file_with_an_intercepted_call_does_not_count()
    {
        Assert.Equal(With("first"), With("other"));

        static string With(string checksum) =>
            DigestOf(
                $"""[InterceptsLocation("{checksum}")] class Made; file class InterceptsLocationAttribute(string data) : Attribute;""",
                OptimizationLevel.Release
            );
    }

    [Theory]
    [InlineData("=> @\"a\nb\" + \"\\r\\n\";", "a\nb\r\n")]
    [InlineData("=> $\"\"\"\n {1}\n {2}\n \"\"\";", "1\n2")]
    [InlineData("=> Encoding.UTF8.GetString(@\"a\nb\"u8);", "a\nb")]
    [InlineData("=> Quote(1 +\n2);", "1 +\n2 in line 7")]
    [InlineData("=> \"\"; public const string Constant = @\"a\nb\";", "")]
    [InlineData("=> \"\"; [Obsolete(@\"a\nb\")] class Old;", "")]
    public void Sources_with_CRLF_give_the_results_and_the_digest_of_sources_with_LF(string body, string result)
    {
        var source = $$"""
            using System.Runtime.CompilerServices;
            file class NamedAfterItsFile;
            public class Sample : ReplicatedGrain
            {
                static string Quote(int value, [CallerArgumentExpression("value")] string text = "", [CallerLineNumber] int line = 0)
                    => $"{text} in line {line}";
                public static object Run() {{body}}
            }
            """;
        using var project = new TestProject();
        var options = project.Compile("Grains", source.ReplaceLineEndings("\r\n"));

        Assert.Empty(AssemblyWeaver.Run(options));

        Assert.Equal(result, project.Load("Run")());
        Assert.Equal(DigestOf(source, project.Optimization), AssemblyDigest.OfFile(options.Assembly));
    }

    [Fact]
    public void After_a_second_compilation_errors_name_the_original_file_and_line()
    {
        using var project = new TestProject();
        var source = TestProject.Grain("text = @\"a\nb\";\nnumber = DateTime.Now.Day; // PBFT001");

        var error = Assert.Single(project.Check(source.ReplaceLineEndings("\r\n")));

        Assert.Contains("a\r\nb", File.ReadAllText(error.Location.File), StringComparison.Ordinal);
    }

    [Fact]
    public void Code_that_has_no_line_end_is_compiled_once()
    {
        using var project = new TestProject();
        var options = project.Compile("Grains", TestProject.Grain("").ReplaceLineEndings("\r\n"));

        Assert.Empty(AssemblyWeaver.Run(options with { Recompile = static _ => Assert.Fail("It compiled again.") }));
    }

    [Fact]
    public void A_source_in_a_code_page_is_refused_rather_than_converted_wrongly()
    {
        using var project = new TestProject();
        var source = TestProject.Grain("text = @\"é\r\n\";");
        var options = project.Compile("Grains", source);
        File.WriteAllText(options.Sources[0], source, Encoding.Latin1);

        Assert.Matches(
            "error PBFT005: Save .* with LF.* not in UTF-8",
            $"{Assert.Single(AssemblyWeaver.Run(options))}"
        );
    }

    private static string DigestOf(string source, OptimizationLevel optimization)
    {
        using var project = new TestProject { Optimization = optimization };
        var options = project.Compile("Grains", source);
        Assert.DoesNotContain(AssemblyWeaver.Run(options), static diagnostic => diagnostic.IsError);
        return AssemblyDigest.OfFile(options.Assembly);
    }
}
