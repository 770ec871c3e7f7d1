using OrleansPbft.Testing;

namespace OrleansPbft.ReplicatedGrains.Tests;

internal static class TesterExports
{
    /// <summary>Exports the rows alone, without the line that keeps a tester's data out of a real cluster.</summary>
    public static string ExportRows(this ReplicatedGrainTester tester) =>
        tester.Export().Replace(GrainImport.TestDataLine, "", StringComparison.Ordinal);
}
