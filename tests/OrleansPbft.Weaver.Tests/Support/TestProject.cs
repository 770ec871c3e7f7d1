using System.Reflection;
using System.Runtime.Loader;
using System.Text;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;
using Microsoft.CodeAnalysis.Emit;

namespace OrleansPbft.Weaver.Tests;

/// <summary>Compiles and weaves small assemblies in a temporary folder. Each can use the earlier ones.</summary>
internal sealed partial class TestProject : IDisposable
{
    private const string Usings = """
        global using System; global using System.Collections.Concurrent; global using System.Collections.Generic;
        global using System.Collections.Immutable; global using System.Globalization; global using System.Linq;
        global using System.Numerics; global using System.Security.Cryptography; global using System.Text;
        global using System.Threading; global using System.Threading.Tasks; global using Microsoft.Extensions.Logging;
        global using Microsoft.Extensions.Options; global using Orleans; global using Orleans.Runtime;
        global using System.Collections.Frozen; global using System.Text.Json; global using System.Text.RegularExpressions;
        global using OrleansPbft;
        """;

    private static readonly Dictionary<string, MetadataReference> Metadata = ReadReferences()
        .DistinctBy(Path.GetFileName)
        .ToDictionary(static path => path, static MetadataReference (path) => MetadataReference.CreateFromFile(path));

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("pbft-weaver-");
    private readonly List<string> _libraries = [];

    public static IEnumerable<string> References => Metadata.Keys;

    /// <summary>The errors to turn off. Most grains in these tests are too small to be valid classes.</summary>
    public string[] NoWarn { get; init; } = [Rules.GrainClass, Rules.ForgottenRule];

    /// <summary>Release gives other code than Debug, above all for variables and async methods.</summary>
    public OptimizationLevel Optimization { get; set; }

    /// <summary>False to compile without symbols, beside a .pdb file that an earlier build has left.</summary>
    public bool HasSymbols { get; init; } = true;

    /// <summary>True to compile async methods without state machines.</summary>
    public bool IsRuntimeAsync { get; init; }

    /// <summary>The assembly that <see cref="Check"/> writes.</summary>
    public string Woven => Path.Combine(_folder.FullName, "Grains.dll");

    /// <summary>A grain with these statements in its method Run, and with these members.</summary>
    public static string Grain(string statements, string members = "") =>
        $$"""
            public class Sample : ReplicatedGrain
            {
                public async Task Run(string text, int number, List<string> names)
                {
                    {{statements}}
                }

                {{members}}
            }
            """;

    /// <summary>
    /// Checks that errors and warnings are exactly on the lines that end with their rule, as in "// PBFT001".
    /// </summary>
    public IReadOnlyList<BuildDiagnostic> Check(string source)
    {
        var expected = source
            .Split('\n')
            .SelectMany(static (line, index) => Mark().Matches(line).Select(rule => $"{index + 1} {rule}"));
        var errors = AssemblyWeaver.Run(Compile("Grains", source));

        var actual = errors.Select(static error => $"{error.Location.Line} {error.Rule}").ToHashSet();
        Assert.True(actual.SetEquals(expected), $"Expected {string.Join(", ", expected)}\n{string.Join('\n', errors)}");
        return errors;
    }

    public void AddLibrary(string source, bool isWoven)
    {
        var options = Compile("Library", source) with { IsGrainLibrary = isWoven };
        Assert.Empty(AssemblyWeaver.Run(options));
        _libraries.Add(options.Assembly);
    }

    /// <summary>Loads the checked assembly anew, as another process would, and returns a static method of Sample.</summary>
    public Func<object> Load(string method)
    {
        var context = new AssemblyLoadContext(null, isCollectible: true);
        var assemblies = _libraries
            .Append(Woven)
            .Select(path => context.LoadFromStream(new MemoryStream(File.ReadAllBytes(path))))
            .ToList();
        return assemblies[^1].GetType("Sample")!.GetMethod(method)!.CreateDelegate<Func<object>>();
    }

    public WeaverOptions Compile(string name, string source)
    {
        var (file, assembly) = (
            Path.Combine(_folder.FullName, $"{name}.cs"),
            Path.Combine(_folder.FullName, $"{name}.dll")
        );
        File.WriteAllText(file, source);
        Emit(file, assembly);
        return new(assembly, [.. References, .. _libraries])
        {
            Sources = [file],
            NoWarn = NoWarn,
            Recompile = replacements => Emit(replacements[file], assembly),
        };
    }

    public void Dispose() => _folder.Delete(recursive: true);

    private void Emit(string file, string assembly)
    {
        var options = CSharpParseOptions.Default.WithFeatures(IsRuntimeAsync ? [new("runtime-async", "on")] : []);
        var compilation = CSharpCompilation.Create(
            Path.GetFileNameWithoutExtension(assembly),
            [
                CSharpSyntaxTree.ParseText(File.ReadAllText(file), options, path: file, encoding: Encoding.UTF8),
                CSharpSyntaxTree.ParseText(Usings, options, encoding: Encoding.UTF8),
            ],
            [.. Metadata.Values, .. _libraries.Select(static path => MetadataReference.CreateFromFile(path))],
            new(OutputKind.DynamicallyLinkedLibrary, optimizationLevel: Optimization)
        );
        using var stream = File.Create(assembly);
        if (!HasSymbols)
        {
            using var stale = File.Create(Path.ChangeExtension(assembly, "pdb"));
            compilation.Emit(
                Stream.Null,
                stale,
                options: new(debugInformationFormat: DebugInformationFormat.PortablePdb)
            );
        }

        var format = HasSymbols ? DebugInformationFormat.Embedded : DebugInformationFormat.PortablePdb;
        var result = compilation.Emit(stream, options: new(debugInformationFormat: format));
        Assert.True(
            result.Success,
            string.Join('\n', result.Diagnostics.Where(static problem => problem.Severity == DiagnosticSeverity.Error))
        );
    }

    private static IReadOnlyList<string> ReadReferences()
    {
        var settings = typeof(TestProject).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>();
        return WeaverOptions
            .Parse(File.ReadLines(settings.Single(static setting => setting.Key == "WeaverOptions").Value!))
            .References;
    }

    [GeneratedRegex(@"(?<=//.*)PBFT\d+")]
    private static partial Regex Mark();
}
