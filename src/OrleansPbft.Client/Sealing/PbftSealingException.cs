namespace OrleansPbft;

/// <summary>A value could not be sealed or opened, or a sealing key was not published. Its code is <c>sealing</c>.</summary>
/// <param name="message">The cause and the remedy.</param>
public sealed class PbftSealingException(string message) : PbftException("sealing", message, mayHaveExecuted: false);
