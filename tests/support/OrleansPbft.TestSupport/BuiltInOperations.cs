using System.Reflection;
using System.Text.Json.Serialization;
using OrleansPbft.Client;
using OrleansPbft.Core;
using OrleansPbft.Services;

namespace OrleansPbft.Tests;

/// <summary>Finds the operations of all services in the product's own types, so that no test can miss a new one.</summary>
internal static class BuiltInOperations
{
    /// <summary>Each as service/operation. Grains/Method stands for the application's methods, and Grains/Signed for tokens.</summary>
    public static string[] All { get; } =
    [
        "Grains/Method",
        "Grains/Signed",
        .. FactoriesOf<byte[]>(typeof(KeyValueOperation), nameof(KeyValueStore)),
        .. FactoriesOf<GrainCall>(typeof(GrainCall), GrainCall.Service).Except([$"Grains/{nameof(GrainCall.Decode)}"]),
        .. CommandsOf<LedgerCommand>(ILedger.ServiceName),
        .. CommandsOf<ClientCommand>(IClientList.ServiceName),
        .. CommandsOf<ConfigurationCommand>(IConfigurationService.ServiceName),
    ];

    private static IEnumerable<string> FactoriesOf<TOperation>(Type type, string service) =>
        type.GetMethods(BindingFlags.Public | BindingFlags.Static)
            .Where(static method => method.ReturnType == typeof(TOperation))
            .Select(method => $"{service}/{method.Name.Replace("get_", "", StringComparison.Ordinal)}");

    private static IEnumerable<string> CommandsOf<TCommand>(string service) =>
        typeof(TCommand)
            .GetCustomAttributes<JsonDerivedTypeAttribute>()
            .Select(command => $"{service}/{command.TypeDiscriminator}");
}
