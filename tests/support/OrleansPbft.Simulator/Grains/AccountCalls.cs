using System.Text;
using System.Text.Json;
using System.Text.Json.Serialization;
using OrleansPbft.Client;

namespace OrleansPbft.Simulator.Grains;

/// <summary>Writes calls and reads their results, as a client without the product's codecs would.</summary>
internal static class AccountCalls
{
    public static JsonSerializerOptions Json { get; } =
        new(JsonSerializerDefaults.Web) { Converters = { new JsonStringEnumConverter() } };

    public static byte[] Run(int account, Script script, string? id) =>
        new GrainCall(
            nameof(Account),
            $"{account}",
            nameof(IAccount.Run),
            [JsonSerializer.SerializeToElement(script, Json)],
            id
        ).Encode();

    public static byte[] Read(int account) =>
        new GrainCall(nameof(Account), $"{account}", nameof(IAccount.Read), []).Encode();

    /// <summary>Returns null unless the call has succeeded.</summary>
    public static AccountState? StateIn(OperationResult result) =>
        result.Status == ExecutionStatus.Done ? JsonSerializer.Deserialize<AccountState>(result.Data.Span, Json) : null;

    /// <summary>Returns an empty text unless the call was rejected.</summary>
    public static string ErrorIn(OperationResult result) =>
        result.Status == ExecutionStatus.Rejected
            ? GrainClient.SplitDetails(Encoding.UTF8.GetString(result.Data.Span)).Message
            : "";

    /// <summary>True if the request had no room for the call, which the client must send again.</summary>
    public static bool MustResend(OperationResult result) => result.Status == ExecutionStatus.NotExecuted;

    /// <summary>True if the call has failed because replicas differed, or could not finish it.</summary>
    public static bool LacksEndorsements(OperationResult result) =>
        result.Status is ExecutionStatus.NotAgreed or ExecutionStatus.NotFinished;
}
