using System.Reflection;
using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using System.Text;
using System.Text.Json;
using OrleansPbft.Client;
using OrleansPbft.Core;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Carries a grain's exception to the caller: its type, its message, and the serializable fields that the application
/// has declared. The stack trace and the inner exception are left out, because they differ between replicas.
/// </summary>
internal static class GrainFailure
{
    private const int MaxMessageChars = 4000;

    private static readonly ConditionalWeakTable<Type, FieldsCodec> Fields = [];
    private static readonly ConstructorInfo Initialize = typeof(Exception).GetConstructor([
        typeof(string),
        typeof(Exception),
    ])!;
    private static readonly ConstructorInfo InitializeArgument = typeof(ArgumentException).GetConstructor([
        typeof(string),
        typeof(string),
        typeof(Exception),
    ])!;

    /// <summary>Makes an exception of the same type and with the same fields, but with this message.</summary>
    /// <returns>
    /// The copy, with the original as its inner exception; an <see cref="OperationRejectedException"/> if the original
    /// cannot be serialized.
    /// </returns>
    public static Exception Copy(Exception original, string message, ValueReader reader) =>
        Describe(original) is { } details
            ? Create(original.GetType(), details, message, original, reader)
            : new OperationRejectedException(message, original);

    /// <summary>
    /// Encodes the exception of a call as the rejection that the client receives. The exception's message must be equal
    /// at all replicas.
    /// </summary>
    public static OperationRejectedException ToRejection(Exception failure, string suffix)
    {
        try
        {
            var message = Shorten(failure.Message).Replace(GrainClient.DetailsSeparator, ' ') + suffix;
            if (Describe(failure) is { } details)
                message += GrainClient.DetailsSeparator + JsonSerializer.Serialize(details, GrainClient.Json);
            var cause = failure;
            while (cause.InnerException is { } inner)
                cause = inner;
            return cause == failure ? new(message) : new(message, cause);
        }
        // An overridden member of the exception has thrown.
        catch (Exception another) when (!ReplicatedState.IsOfThisMachine(another))
        {
            return new($"The call failed with {failure.GetType().Name}.", another);
        }
    }

    /// <summary>
    /// Returns the message without the names of generated proxy classes, which differ between processes, and without
    /// the "Actual value" line of an <see cref="ArgumentOutOfRangeException"/>.
    /// </summary>
    public static string MessageOf(Exception failure)
    {
        var message = CompilerServices.Replacements.WithoutProxyNames(failure.Message);
        return
            failure is ArgumentOutOfRangeException { ActualValue: not null, ParamName: { } name }
            && message.LastIndexOf($"'{name}')", StringComparison.Ordinal) is >= 0 and var end
            ? message[..(end + name.Length + 3)]
            : message;
    }

    /// <summary>Truncates a message, and replaces unpaired surrogates so that the result is valid Unicode.</summary>
    public static string Shorten(string message, int chars = MaxMessageChars) =>
        Encoding.UTF8.GetString(Encoding.UTF8.GetBytes(message[..Math.Min(message.Length, chars)]));

    /// <summary>Awaits a call, and throws the grain's own exception if this program has its type.</summary>
    public static async Task<T> RethrowAsync<T>(Task<T> call, ValueReader reader)
    {
        try
        {
            return await call.ConfigureAwait(false);
        }
        catch (PbftOperationException refusal) when (Rebuild(refusal, reader) is { } typed)
        {
            throw typed;
        }
    }

    /// <summary>
    /// Rebuilds the grain's exception from the replicas' refusal. Returns null if the refusal itself should be thrown.
    /// </summary>
    /// <param name="grainStack">The stack trace of the grain's exception, if it is known.</param>
    public static Exception? Rebuild(PbftOperationException refusal, ValueReader reader, string? grainStack = null)
    {
        // Loading the type is safe: f + 1 replicas, and so at least one correct replica, have sent this name.
        var typed =
            refusal.Details is { } details
            && Type.GetType(details.Type) is { IsAbstract: false } type
            && type.IsAssignableTo(typeof(Exception))
                ? Create(type, details, refusal.Message, refusal, reader)
                : null;
        return grainStack is null
            ? typed
            : ExceptionDispatchInfo.SetRemoteStackTrace(
                typed ?? new PbftOperationException(refusal.Status, refusal.Message),
                grainStack
            );
    }

    private static Exception Create(
        Type type,
        ExceptionDetails details,
        string message,
        Exception inner,
        ValueReader reader
    )
    {
        // An overridden Message or a parameter name adds text that the received message already contains. A trial
        // exception with a placeholder reveals that text, which is then stripped so that it does not appear twice.
        const string Placeholder = "\u0001";
        var fields = reader.ReadAll(FieldsOf(type), details.Fields, "The exception")!;
        return
            Create(Placeholder, details.Parameter).Message?.Split(Placeholder) is [var before, var after]
            && message.Length >= before.Length + after.Length
            && message.StartsWith(before, StringComparison.Ordinal)
            && message.EndsWith(after, StringComparison.Ordinal)
            ? Create(message[before.Length..^after.Length], details.Parameter)
            : Create(message, parameter: null);

        Exception Create(string text, string? parameter)
        {
            var exception = (Exception)RuntimeHelpers.GetUninitializedObject(type);
            if (exception is ArgumentException)
                InitializeArgument.Invoke(exception, [text, parameter, inner]);
            else
                Initialize.Invoke(exception, [text, inner]);
            FieldsOf(type).Assign(exception, fields);
            return exception;
        }
    }

    private static ExceptionDetails? Describe(Exception failure)
    {
        var type = failure.GetType();
        // An OperationRejectedException reaches the client as a plain refusal, so its message is enough.
        // AggregateException and TypeInitializationException cannot be rebuilt, because they compose their messages
        // from private fields of .NET, which are not sent.
        if (
            failure is OperationRejectedException or AggregateException or TypeInitializationException
            || type.IsGenericType
        )
            return null;
        var fields = FieldsOf(type);
        if (Codecs.Walk("", fields).Any(static part => part.Codec.Problem is not null))
            return null;
        var name = $"{type.FullName}, {type.Assembly.GetName().Name}";
        return new(name, ValueWriter.ToElement(fields, failure, "The exception"))
        {
            Parameter = failure is ArgumentException { ParamName: { } parameter } ? Shorten(parameter) : null,
        };
    }

    private static FieldsCodec FieldsOf(Type type) => Fields.GetValue(type, static type =>
        {
            var codecs = Codecs.ForExceptions(type.Assembly);
            var members = Member.Of(type, TypeNames.IsOfPlatform).Where(codecs.Keeps);
            return new(type, new(members, codecs));
        });
}
