namespace OrleansPbft;

/// <summary>
/// An error of the code that runs after ordering, as a code with arguments (docs/reference/errors.md). Its bytes are
/// replicated, and therefore frozen. Its sentence comes from <see cref="BuiltInErrorTexts"/>, and may change.
/// </summary>
internal sealed class BuiltInError
{
    // UTF-8 never has these bytes. So arguments need no escaping, and no message of a grain can pose as a code.
    private const byte BeforeCode = 0xFF;
    private const byte BeforeArgument = 0xFE;

    private const int MaxChars = 4000; // of a list of errors
    private const string DataKey = "OrleansPbft.BuiltInError";

    public BuiltInError(string code, params object?[] arguments)
    {
        List<byte> bytes = [BeforeCode, .. Encoding.UTF8.GetBytes(code)];
        foreach (var argument in arguments)
        {
            bytes.Add(BeforeArgument);
            bytes.AddRange(Encoding.UTF8.GetBytes(Convert.ToString(argument, CultureInfo.InvariantCulture) ?? ""));
        }

        Bytes = [.. bytes];
    }

    private BuiltInError(byte[] bytes) => Bytes = bytes;

    /// <summary>The data of the rejected operation's result.</summary>
    public byte[] Bytes { get; }

    /// <summary>Makes one error that reports all of these, in their order.</summary>
    public static BuiltInError Join(IEnumerable<BuiltInError?> errors) =>
        new(errors.OfType<BuiltInError>().SelectMany(static error => error.Bytes).ToArray());

    /// <summary>Gets the error that <see cref="AttachTo"/> has given to an exception; null if there is none.</summary>
    public static BuiltInError? Of(Exception failure) =>
        failure.Data[DataKey] is byte[] bytes ? new BuiltInError(bytes) : null;

    public static OperationRejectedException Reject(string code, params object?[] arguments) =>
        new BuiltInError(code, arguments).ToRejection();

    public static FormatException Malformed(string code, params object?[] arguments)
    {
        var error = new BuiltInError(code, arguments);
        return error.AttachTo(new FormatException(error.ToString()));
    }

    /// <summary>Turns the reason in a result into text. A grain's reason is text already.</summary>
    public static string Describe(ReadOnlySpan<byte> reason)
    {
        if (reason.IsEmpty || reason[0] != BeforeCode)
            return Encoding.UTF8.GetString(reason);
        List<string> sentences = [];
        var errors = reason[1..];
        foreach (var range in errors.Split(BeforeCode))
        {
            List<string> fields = [];
            var error = errors[range];
            foreach (var part in error.Split(BeforeArgument))
                fields.Add(ErrorText.Abridge(Encoding.UTF8.GetString(error[part])));
            sentences.Add(BuiltInErrorTexts.Format(fields[0], [.. fields.Skip(1)]));
        }

        return ErrorText.Abridge(string.Join(" ", sentences), MaxChars);
    }

    public OperationRejectedException ToRejection() => AttachTo(new OperationRejectedException(ToString()));

    /// <summary>
    /// Lets an exception carry this error beside its message. The console and the silos check the same rules as the
    /// replicas, and show the message.
    /// </summary>
    public T AttachTo<T>(T exception)
        where T : Exception
    {
        exception.Data[DataKey] = Bytes;
        return exception;
    }

    /// <summary>Returns the sentence.</summary>
    public override string ToString() => Describe(Bytes);
}
