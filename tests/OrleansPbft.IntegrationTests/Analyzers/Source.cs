using System.Collections.Immutable;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Diagnostics;
using OrleansPbft.Tests;

namespace OrleansPbft.Analyzers.Tests;

/// <summary>Compiles C# in which every expected warning is marked: {|PBFT001:DateTime.Now|}.</summary>
internal static partial class Source
{
    public const string Usings = """
        using System; using System.Buffers; using System.Collections.Concurrent; using System.Collections.Frozen; using System.Collections.Generic;
        using System.Collections.Immutable; using System.Globalization; using System.IO; using System.Linq; using System.Net.Http;
        using System.Security.Cryptography; using System.Text; using System.Threading; using System.Threading.Tasks; using OrleansPbft.Core; using OrleansPbft.Services;
        """;

    private static readonly ImmutableArray<MetadataReference> References =
    [
        .. ((string)AppContext.GetData("TRUSTED_PLATFORM_ASSEMBLIES")!)
            .Split(Path.PathSeparator)
            .Select(static path => MetadataReference.CreateFromFile(path)),
    ];

    /// <summary>
    /// Checks a service with <paramref name="statements"/> in its Apply, and with <paramref name="members"/>.
    /// </summary>
    public static Task CheckApplyAsync(string statements, string members = "", string types = "") =>
        CheckAsync(
            $$"""
            record Command(string Text, long Amount, double Number);

            class Service : StateMachine<Command, object>
            {
                public override string Name => "Service/1";

                protected override object Apply(Command command, ServiceState state, in OperationContext context)
                {
                    {{statements}}
                    return command;
                }

                {{members}}
            }

            {{types}}
            """
        );

    /// <summary>Checks that the analyzer warns exactly where <paramref name="marked"/> says so.</summary>
    public static async Task CheckAsync(string marked)
    {
        var expected = new List<string>();
        var code = new StringBuilder(Usings).Append('\n');
        var end = 0;
        foreach (Match mark in Mark().Matches(marked))
        {
            code.Append(marked, end, mark.Index - end);
            expected.Add($"{mark.Groups["rule"]} {code.Length} {mark.Groups["code"]}");
            code.Append(mark.Groups["code"].Value);
            end = mark.Index + mark.Length;
        }

        code.Append(marked, end, marked.Length - end);
        var warnings = await WarningsAsync([code.ToString()]);
        var actual = warnings
            .Select(warning => (warning.Id, warning.Location.SourceSpan))
            .Select(warning =>
                $"{warning.Id} {warning.SourceSpan.Start} {code.ToString(warning.SourceSpan.Start, warning.SourceSpan.Length)}"
            );
        Assert.Equal(expected.Order(StringComparer.Ordinal), actual.Order(StringComparer.Ordinal));
    }

    public static async Task<ImmutableArray<Diagnostic>> WarningsAsync(IEnumerable<string> files)
    {
        var compilation = Compile(files);
        Assert.Empty(
            compilation.GetDiagnostics().Where(static problem => problem.Severity == DiagnosticSeverity.Error)
        );
        return await compilation.WithAnalyzers([new DeterminismAnalyzer()]).GetAnalyzerDiagnosticsAsync();
    }

    public static CSharpCompilation Compile(IEnumerable<string> files) =>
        CSharpCompilation.Create(
            "OrleansPbft.UnitTests", // a name that may use internals, as the services of this project do
            files.Select(static file => CSharpSyntaxTree.ParseText(file, new(LanguageVersion.Preview))),
            References,
            // A service may use StateTree.
            new(
                OutputKind.DynamicallyLinkedLibrary,
                specificDiagnosticOptions: [new("PBFT901", ReportDiagnostic.Suppress)]
            )
        );

    public static string InRepository(string path) => Path.Combine(Repository.Root, path);

    [GeneratedRegex(@"\{\|(?<rule>\w+):(?<code>.*?)\|\}", RegexOptions.Singleline)]
    private static partial Regex Mark();
}
