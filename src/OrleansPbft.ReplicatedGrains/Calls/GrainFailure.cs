using System.Runtime.ExceptionServices;

namespace OrleansPbft.ReplicatedGrains;

/// <summary>
/// Carries a grain's exception to the caller: its type, its message, and the fields that the application
/// has declared. The stack trace and the inner exception are left out, because they differ between replicas.
/// </summary>
internal static class GrainFailure
{
    private static readonly ConditionalWeakTable<Type, FieldsCodec> Fields = [];
    private static readonly ConditionalWeakTable<Type, string> NamedTuples = [];
    private static readonly ConditionalWeakTable<Exception, Exception> Originals = []; // by copy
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
    /// <remarks>
    /// The copy takes over the objects in the fields, so that a calling grain can catch it whatever they hold. No state
    /// shares those objects, because nothing of the activation that has thrown is saved.
    /// </remarks>
    /// <returns>The copy, with the original as its inner exception.</returns>
    public static Exception Copy(Exception original, string message)
    {
        var copy = CanRebuild(original)
            ? Create(original, ParameterOf(original), message, inner: original)
            : new OperationRejectedException(message, original);
        Originals.Add(copy, OriginalOf(original));
        return copy;
    }

    /// <summary>
    /// Encodes the exception of a call as the rejection that the client receives. The exception's message must be equal
    /// at all replicas.
    /// </summary>
    public static OperationRejectedException ToRejection(Exception failure, string suffix)
    {
        try
        {
            var message = WithoutSeparator(failure.Message) + suffix + Describe(failure);
            return failure.InnerException is null ? new(message) : new(message, OriginalOf(failure));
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
        // Loading the type is safe: f + 1 replicas have sent this name. If this program's class has a field that was
        // not sent, the reader returns PartialFields instead.
        var typed =
            refusal.Details is { } details
            && Type.GetType(details.Type) is { IsAbstract: false } type
            && type.IsAssignableTo(typeof(Exception))
            && !type.IsAssignableTo(typeof(OperationCanceledException)) // that would say that the call may still run
            && (reader with { RequiresAllMembers = true }).ReadAll(FieldsOf(type), details.Fields, "The exception")
                is Exception complete
                ? Create(complete, details.Parameter, refusal.Message, refusal)
                : null;
        return grainStack is null
            ? typed
            : ExceptionDispatchInfo.SetRemoteStackTrace(
                typed ?? new PbftOperationException(refusal.Status, refusal.Message),
                grainStack
            );
    }

    /// <param name="source">Has the type and the fields for the new exception.</param>
    private static Exception Create(Exception source, string? parameterName, string message, Exception inner)
    {
        // An overridden Message or a parameter name adds text that the received message already contains. A trial
        // exception with a placeholder reveals that text, which is then stripped so that it does not appear twice.
        const string Placeholder = "\u0001";
        var members = FieldsOf(source.GetType()).Members.Members;
        return
            Create(Placeholder, parameterName).Message?.Split(Placeholder) is [var before, var after]
            && message.Length >= before.Length + after.Length
            && message.StartsWith(before, StringComparison.Ordinal)
            && message.EndsWith(after, StringComparison.Ordinal)
            ? Create(message[before.Length..^after.Length], parameterName)
            : Create(message, parameter: null);

        Exception Create(string text, string? parameter)
        {
            var exception = (Exception)RuntimeHelpers.GetUninitializedObject(source.GetType());
            if (exception is ArgumentException)
                InitializeArgument.Invoke(exception, [text, parameter, inner]);
            else
                Initialize.Invoke(exception, [text, inner]);
            foreach (var member in members)
                member.Field.SetValue(exception, member.Field.GetValue(source));
            return exception;
        }
    }

    /// <summary>The exception that was thrown, before each call on its way out made a <see cref="Copy"/>.</summary>
    private static Exception OriginalOf(Exception failure) =>
        Originals.TryGetValue(failure, out var original) ? original : failure;

    /// <summary>False for the exceptions that compose their messages from private fields of .NET.</summary>
    private static bool CanRebuild(Exception failure) =>
        failure is not (AggregateException or TypeInitializationException);

    private static string? ParameterOf(Exception failure) =>
        failure is ArgumentException { ParamName: { } parameter } ? FailureText.Shorten(parameter) : null;

    private static string WithoutSeparator(string text) =>
        FailureText.Shorten(text).Replace(GrainClient.DetailsSeparator, ' ');

    /// <summary>Returns the end of a rejection: the exception's details, or the reason why they cannot be sent.</summary>
    private static string Describe(Exception failure)
    {
        var type = failure.GetType();
        // An OperationRejectedException reaches the client as a plain refusal, so its message is enough. The name of a
        // generic type has the versions of assemblies, which may differ between replicas.
        if (failure is OperationRejectedException || !CanRebuild(failure) || type.IsGenericType)
            return "";
        if (NamedTuples.GetValue(type, FindNamedTuple) is [_, ..] tuple)
            return $" The exception cannot be kept: {tuple} has a tuple with names. Use a record.";
        try
        {
            var fields = ValueWriter.ToElement(FieldsOf(type), failure, "The exception");
            var details = new ExceptionDetails($"{type.FullName}, {type.Assembly.GetName().Name}", fields)
            {
                Parameter = ParameterOf(failure),
            };
            return GrainClient.DetailsSeparator + JsonSerializer.Serialize(details, GrainClient.Json);
        }
        catch (OperationRejectedException refusal)
        {
            return " " + WithoutSeparator(refusal.Message);
        }
    }

    /// <summary>No schema describes exceptions, so nothing would notice that an upgrade has reordered a tuple.</summary>
    /// <returns>The path of a member; empty if there is none.</returns>
    private static string FindNamedTuple(Type type) =>
        (
            from part in Codecs.Walk(type.Name, FieldsOf(type))
            from member in MemberSet.Of(part.Codec)?.Members ?? []
            where member.Field.IsDefined(typeof(TupleElementNamesAttribute))
            select part.Path + member.Step
        ).FirstOrDefault("");

    internal static FieldsCodec FieldsOf(Type type) => Fields.GetValue(type, static type =>
        {
            var codecs = Codecs.For(type.Assembly);
            var members = TypeMember.Of(type, TypeNames.IsOfPlatform).Where(static member => !member.IsIgnored);
            return new(type, new(members, codecs));
        });
}
