using System.Reflection;

namespace OrleansPbft.Benchmarks;

/// <summary>A version of OrleansPbft that benchmarks/measure has built. Paths start at the repository's root.</summary>
internal sealed class Checkout(string name, string folder)
{
    /// <summary>Debug or Release: all measured programs are built in the same configuration as this program.</summary>
    private static readonly string Configuration = typeof(Checkout)
        .Assembly.GetCustomAttribute<AssemblyConfigurationAttribute>()!
        .Configuration;

    public static Checkout Current { get; } = new("current", ".");

    /// <summary>The version that <see cref="Current"/> is compared with.</summary>
    public static Checkout Baseline { get; } = new("baseline", "artifacts/baseline");

    public string Folder => folder;

    public BuiltProgram Silo => new($"{folder}/silo/bin/{Configuration}/net11.0/OrleansPbft.SiloProgram.dll");

    public BuiltProgram Console => new($"{folder}/client/bin/{Configuration}/net11.0/OrleansPbft.ClientConsole.dll");

    /// <summary>The current load process, compiled against this version's client library.</summary>
    public BuiltProgram Load =>
        new($"artifacts/load/{name}/bin/OrleansPbft.Load/{Configuration.ToLowerInvariant()}/OrleansPbft.Load.dll");

    /// <summary>The silo and load process of the business grains, compiled against this version.</summary>
    public BuiltProgram Business => new($"artifacts/business/{name}/OrleansPbft.Business.dll");

    /// <summary>The silo and load process of the projected grains, compiled against this version.</summary>
    public BuiltProgram Reporting => new($"artifacts/reporting/{name}/OrleansPbft.Reporting.dll");

    /// <summary>The silo, host and load process of the private payments.</summary>
    public BuiltProgram Parties => new($"artifacts/parties/{name}/OrleansPbft.Parties.dll");

    public override string ToString() => name;
}
