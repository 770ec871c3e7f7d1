using System.Diagnostics;
using System.Reflection;
using Microsoft.CodeAnalysis;
using Microsoft.CodeAnalysis.CSharp;

namespace OrleansPbft.Weaver.Tests;

/// <summary>The weaver reads what a compiler has written, so its tests need the compiler that users have.</summary>
public sealed class CompilerTests
{
    [Fact]
    public void Test_projects_are_compiled_by_the_compiler_of_the_SDK()
    {
        var settings = typeof(CompilerTests).Assembly.GetCustomAttributes<AssemblyMetadataAttribute>();
        var compiler = settings.Single(static setting => setting.Key == "Compiler").Value!;

        Assert.Equal(
            FileVersionInfo.GetVersionInfo(compiler).ProductVersion,
            FileVersionInfo.GetVersionInfo(typeof(CSharpCompilation).Assembly.Location).ProductVersion
        );
    }

    [Theory, InlineData(OptimizationLevel.Debug), InlineData(OptimizationLevel.Release)]
    public void A_grain_in_CSharp_15_is_woven_and_runs(OptimizationLevel optimization)
    {
        using var project = new TestProject { Optimization = optimization };

        project.Check(
            """
            public class Sample : ReplicatedGrain
            {
                public static object Run()
                {
                    List<int> cells = [with(capacity: 8)];
                    rows: for (var row = 1; row <= 3; row++)
                    {
                        for (var column = 1; column <= 3; column++)
                        {
                            if (column > row) continue rows;
                            if (row == 3) break rows;
                            cells.Add(10 * row + column);
                        }
                    }
                    return string.Join(' ', cells);
                }
            }
            """
        );

        Assert.Equal("11 21 22", project.Load("Run")());
    }
}
