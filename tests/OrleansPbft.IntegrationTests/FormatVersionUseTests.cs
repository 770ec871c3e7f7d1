using Mono.Cecil;
using OrleansPbft.GrainStore;

namespace OrleansPbft.IntegrationTests;

public sealed class FormatVersionUseTests
{
    /// <summary>
    /// The options have the version of the silo's start, so a local cluster would replay older batches with the new
    /// behaviour. So only these may use them: the configuration, which no local cluster has, and what no journal records:
    /// unordered reads, the decision to poll, and the checks of imports and upgrades.
    /// </summary>
    [Fact]
    [Trait("Category", "Long")]
    public void Services_and_grains_take_the_format_version_from_the_context_of_the_batch()
    {
        string[] projects = ["Services", "GrainStore", "ReplicatedGrains", "Server.ReplicatedGrains"];

        Assert.Equal(
            [
                "ClusterConfiguration",
                "ConfigurationRules",
                "GrainFormat",
                "GrainImport",
                "LedgerReaders",
                "ReplicatedGrainService",
                "RunningCall",
                "UpgradeCheck",
            ],
            projects.SelectMany(FindReaders).Distinct().Order()
        );
    }

    private static string[] FindReaders(string project)
    {
        using var module = ModuleDefinition.ReadModule(
            Path.Combine(AppContext.BaseDirectory, $"OrleansPbft.{project}.dll")
        );
        return
        [
            .. from type in module.GetTypes()
            from method in type.Methods
            where method.HasBody
            from instruction in method.Body.Instructions
            where
                instruction.Operand
                    is MethodReference
                        {
                            Name: $"get_{nameof(ProtocolOptions.FormatVersion)}",
                            DeclaringType.Name: nameof(ProtocolOptions)
                        }
                        or MethodReference
                        {
                            DeclaringType.Name: nameof(GrainFormat),
                            Parameters: [{ ParameterType.Name: nameof(ProtocolOptions) }]
                        }
            select type.Name,
        ];
    }
}
